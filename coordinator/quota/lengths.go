package quota

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxLengths is how many different lengths a stream may have: as text they fit the
// header of a request.
const maxLengths = 6000

// Lengths are the lengths of a stream's inputs: ascending, each once.
type Lengths []int

// LengthsOf sorts lengths and drops repeats. The error is a *Refusal.
func LengthsOf(all []int) (Lengths, error) {
	l := slices.Compact(slices.Sorted(slices.Values(all)))
	switch {
	case len(l) == 0:
		return nil, refusef(BadQuestion, "there is no length")
	case l[0] < 1 || l[len(l)-1] > maxSeqLen:
		return nil, refusef(BadQuestion, "the lengths are %d to %d, and must be between 1 and %d", l[0], l[len(l)-1], maxSeqLen)
	case len(l) > maxLengths:
		return nil, refusef(BadQuestion, "there are more than %d different lengths: name fewer, with the longest among them", maxLengths)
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
			return nil, refusef(BadQuestion, "%.40q is neither a length nor a range like 60..384", part)
		case lo > hi:
			return nil, refusef(BadQuestion, "the range %d..%d is empty: write %d..%d", lo, hi, hi, lo)
		}
		if _, err := LengthsOf([]int{lo, hi}); err != nil {
			return nil, err
		}
		ranges = append(ranges, [2]int{lo, hi})
	}
	var all []int
	for _, r := range merged(ranges) {
		for n := r[0]; n <= r[1] && len(all) <= maxLengths; n++ {
			all = append(all, n)
		}
	}
	return LengthsOf(all)
}

// String is the text that ParseLengths reads.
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

func (l Lengths) longest() int { return l[len(l)-1] }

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
			return nil, nil, refusef(BadQuestion, "%.40q is not a length with its count, like 256x8", part)
		}
		counts[n] += int(times)
	}
	lengths, err := LengthsOf(slices.Collect(maps.Keys(counts)))
	return lengths, counts, err
}

// WithCounts returns the text that ParseCounts reads.
func (l Lengths) WithCounts(counts map[int]int) string {
	if counts == nil {
		return l.String()
	}
	parts := make([]string, len(l))
	for i, length := range l {
		parts[i] = strconv.Itoa(length) + "x" + strconv.Itoa(counts[length])
	}
	return strings.Join(parts, ",")
}
