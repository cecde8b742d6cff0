package answer

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Warnings returns what must be shown wherever the answer is handed out: the GPUs that it does not cover, and whether
// it is old, its results are out of date or unreliable, or its size is beyond them. They contain host names, which may
// be any text.
func (r Recommendation) Warnings() []string {
	return lists.AddNew(slices.Clone(r.NotCovered), r.DescribeAge(), r.OutOfDate, r.DescribeBeyondSweep(), r.Unreliable)
}

var amountInText = lazyregexp.New(`\d+ (MiB|seconds)`)

// MergeWarnings joins the warnings of two answers. Of those that differ only in their amounts it keeps the later one,
// so that a table of many lengths does not warn once for each.
func MergeWarnings(earlier, later []string) []string {
	merged := slices.Clone(earlier)
	for _, warning := range later {
		words := amountInText().ReplaceAllString(warning, "")
		hasSameWords := func(w string) bool { return amountInText().ReplaceAllString(w, "") == words }
		if i := slices.IndexFunc(merged, hasSameWords); i >= 0 {
			merged[i] = warning
		} else {
			merged = append(merged, warning)
		}
	}
	return merged
}
