package answer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// WithWarnings returns the answer with more warnings. It is the only code that sets Trusted, Reasons and the older
// fields that repeat them.
func (r Recommendation) WithWarnings(more warning.List) Recommendation {
	all := warning.FromReasons(r.Reasons).With(more...).With(r.Staleness())
	r.Trusted = all.Trusted()
	r.Reasons = all.Reasons()
	r.Notes = append([]string{}, warning.FromReasons(r.Reasons).Messages()...)
	r.NotCovered = all.Only(warning.NotCovered).Messages()
	r.NotCoveredGPUs = append(slices.Clip(r.NotCoveredGPUs), more.GPUs()...)
	r.OutOfDate = cmp.Or(all.Only(warning.OutOfDate).Messages()...)
	r.Unreliable = cmp.Or(all.Only(warning.Unreliable).Messages()...)
	r.Extrapolated = all.Has(warning.Extrapolated)
	r.Checked = all.ApplyVerdict(r.Checked)
	for _, w := range more {
		r.BeyondSweep = cmp.Or(r.BeyondSweep, w.Swept)
	}
	return r
}

// WarningList returns all the warnings of an answer, also if it comes from a coordinator that sends no reasons.
func (r Recommendation) WarningList() warning.List {
	if r.Reasons == nil {
		return r.readOlderFields().With(r.Staleness())
	}
	return warning.FromReasons(r.Reasons).With(r.Staleness())
}

// readOlderFields returns the warnings of an answer from release 0.10.0 or earlier.
func (r Recommendation) readOlderFields() (list warning.List) {
	for _, message := range r.NotCovered {
		list = list.With(warning.New(warning.NotCovered, message))
	}
	list = list.With(warning.New(warning.OutOfDate, r.OutOfDate), warning.New(warning.Unreliable, r.Unreliable))
	if r.Extrapolated {
		list = list.With(wording.Extrapolated(r.SeqLen, r.Batch, *cmp.Or(r.Domain, &proto.Domain{})))
	}
	if r.BeyondSweep != nil {
		list = list.With(wording.BeyondSweep(*r.BeyondSweep))
	} else if r.Checked != nil {
		list = list.With(wording.OfVerdict(r.Checked))
	}
	for _, d := range r.Drivers {
		if d.CarriedFrom != "" {
			list = list.With(wording.StandInDriver(d.Driver))
		}
	}
	if r.BorrowedFor != "" {
		list = list.With(wording.OtherCard(r.BorrowedFor))
	}
	return list
}

// Warnings returns what must be shown wherever the answer is handed out. They are the reasons for which --strict
// refuses it. They contain host names, which may be any text.
func (r Recommendation) Warnings() []string { return r.WarningList().Strict().Messages() }

// ReportNotes returns the notes on how other jobs have fared under this cap. They are no warnings, since a job's report
// is only a hint.
func (r Recommendation) ReportNotes() []string {
	return r.WarningList().Only(warning.JobReported).Messages()
}

// ReportNotesWith is ReportNotes for a job that gets more memory in another way than with --margin.
func (r Recommendation) ReportNotesWith(way string) []string {
	return lists.Map(r.ReportNotes(), func(note string) string {
		return strings.TrimSuffix(note, wording.MoreWithMargin) + way
	})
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
