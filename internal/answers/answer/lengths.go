package answer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// MaxLengths is how many different lengths a job may have. More would not fit into the header of an HTTP request.
const MaxLengths = 6000

// Lengths lists the lengths of a job's inputs in ascending order, without repeats.
type Lengths []int

// LengthsOf sorts lengths and drops repeats. The error is a *Refusal.
func LengthsOf(all []int) (Lengths, error) {
	l := slices.Compact(slices.Sorted(slices.Values(all)))
	switch {
	case len(l) == 0:
		return nil, Refusef(BadQuestion, "there is no length")
	case l[0] < 1 || l[len(l)-1] > MaxSeqLen:
		return nil, Refusef(BadQuestion, "the lengths are %d to %d, and must be between 1 and %d", l[0], l[len(l)-1], MaxSeqLen)
	case len(l) > MaxLengths:
		return nil, Refusef(BadQuestion, "there are more than %d different lengths: name fewer, with the longest among them", MaxLengths)
	}
	return l, nil
}

// ParseLengths reads lengths and ranges between commas, like 64,100..384. The error
// is a *Refusal.
func ParseLengths(text string) (Lengths, error) {
	var ranges [][2]int
	for part := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(part, "..")
		if !isRange {
			last = first
		}
		lo, errLo := strconv.Atoi(strings.TrimSpace(first))
		hi, errHi := strconv.Atoi(strings.TrimSpace(last))
		switch {
		case cmp.Or(errLo, errHi) != nil:
			return nil, Refusef(BadQuestion, "%.40q is neither a length nor a range like 60..384", part)
		case lo > hi:
			return nil, Refusef(BadQuestion, "the range %d..%d is empty: write %d..%d", lo, hi, hi, lo)
		}
		if _, err := LengthsOf([]int{lo, hi}); err != nil {
			return nil, err
		}
		ranges = append(ranges, [2]int{lo, hi})
	}
	var all []int
	for _, r := range MergeRanges(ranges) {
		for n := r[0]; n <= r[1] && len(all) <= MaxLengths; n++ {
			all = append(all, n)
		}
	}
	return LengthsOf(all)
}

// String writes the lengths in the form that ParseLengths reads, like 64,100..384.
func (l Lengths) String() string {
	var parts []string
	for i := 0; i < len(l); i++ {
		part, first := strconv.Itoa(l[i]), i
		for i+1 < len(l) && l[i+1] == l[i]+1 {
			i++
		}
		if i > first {
			part += ".." + strconv.Itoa(l[i])
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

// Longest returns the largest of the lengths.
func (l Lengths) Longest() int { return l[len(l)-1] }

// ParseCounts is ParseLengths, and also reads how often each length occurs: 120x3,256x1
// is four inputs. The counts are nil if the text has none. The error is a *Refusal.
func ParseCounts(text string) (Lengths, map[int]int, error) {
	if !strings.Contains(text, "x") {
		lengths, err := ParseLengths(text)
		return lengths, nil, err
	}
	counts := map[int]int{}
	for part := range strings.SplitSeq(text, ",") {
		length, count, _ := strings.Cut(strings.TrimSpace(part), "x")
		n, errLength := strconv.Atoi(length)
		times, errCount := strconv.ParseInt(cmp.Or(count, "1"), 10, 32)
		if cmp.Or(errLength, errCount) != nil || times < 1 {
			return nil, nil, Refusef(BadQuestion, "%.40q is not a length with its count, like 256x8", part)
		}
		counts[n] += int(times)
	}
	lengths, err := LengthsOf(slices.Collect(maps.Keys(counts)))
	return lengths, counts, err
}

// WithCounts writes the lengths and how often each occurs in the form that ParseCounts reads, like 120x3,256x1.
func (l Lengths) WithCounts(counts map[int]int) string {
	if counts == nil {
		return l.String()
	}
	parts := lists.Map(l, func(length int) string { return fmt.Sprintf("%dx%d", length, counts[length]) })
	return strings.Join(parts, ",")
}

// MergeRanges sorts inclusive ranges of integers, and joins those that overlap or touch.
func MergeRanges(spans [][2]int) [][2]int {
	slices.SortFunc(spans, func(a, b [2]int) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	var out [][2]int
	for _, s := range spans {
		if n := len(out); n > 0 && s[0] <= out[n-1][1]+1 {
			out[n-1][1] = max(out[n-1][1], s[1])
			continue
		}
		out = append(out, s)
	}
	return out
}
