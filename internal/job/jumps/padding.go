package jumps

import (
	"math"
	"math/bits"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	// FewestSteps is on how many different steps the runs must lie, for a padding to be more than a guess.
	FewestSteps = 4
	// SmallestStep is the least that a job pads its length to a multiple of.
	SmallestStep = 8
	// mostOffset bounds the tokens that a job adds to its input, or takes from it, before it pads that.
	mostOffset = 2
)

// Padding says how a job rounds its length up: to a multiple, or to a power of two.
type Padding struct {
	Multiple   int  `json:"multiple,omitempty"`
	PowerOfTwo bool `json:"power_of_two,omitempty"`
	// Offset is added first. It is 1 for a class token, and -1 if the labels are the input shifted by one.
	Offset int `json:"offset,omitempty"`
}

// IsZero reports whether the length is not padded.
func (p Padding) IsZero() bool { return p == Padding{} }

// IsValid reports whether a stored padding is one that the other methods can work with.
func (p Padding) IsValid() bool {
	hasOneRule := (p.Multiple > 0) != p.PowerOfTwo
	isInRange := uint(p.Multiple) <= math.MaxInt32 && -mostOffset <= p.Offset && p.Offset <= mostOffset
	return p.IsZero() || (hasOneRule && isInRange)
}

// Apply returns the padded length.
func (p Padding) Apply(length int) int {
	length = max(1, length+p.Offset)
	if p.PowerOfTwo {
		return 1 << bits.Len(uint(length-1))
	}
	multiple := max(1, p.Multiple)
	return (length + multiple - 1) / multiple * multiple
}

// EndOfStep returns the longest length that is padded to the same as this one.
func (p Padding) EndOfStep(length int) int { return p.Apply(length) - p.Offset }

// HasHighStep reports whether an amount that depends on the size rises by a jump that counts, at the end of the step of
// one of some runs.
func (p Padding) HasHighStep(runs []Run, bytesAt func(Size) float64) bool {
	return slices.ContainsFunc(runs, func(r Run) bool {
		end := p.EndOfStep(r.SeqLen)
		return bytesAt(Size{end + 1, r.Batch})-bytesAt(Size{end, r.Batch}) >= float64(Least(r.Peak))
	})
}

// ListPaddings returns those that a job with some runs may have, the likeliest first. Of two that are equally likely,
// the coarser comes first, which errs towards more memory.
func ListPaddings(runs []Run) (paddings []Padding) {
	longest := slices.MaxFunc(runs, func(a, b Run) int { return a.SeqLen - b.SeqLen }).SeqLen
	const alignment, mostAligned = SmallestStep, 256
	var binary, round, aligned []int
	for unit := alignment; unit < longest; unit *= 2 {
		binary = append(binary, unit)
		round = append(round, unit*3/2, unit*5/4)
	}
	for unit := 100; unit/4 < longest; unit *= 10 {
		round = append(round, unit/4, unit/2, unit, 2*unit)
	}
	for multiple := alignment; multiple <= mostAligned; multiple += alignment {
		aligned = append(aligned, multiple)
	}
	add := func(multiples []int, offset int) {
		for _, multiple := range slices.Backward(slices.Sorted(slices.Values(multiples))) {
			if p := (Padding{Multiple: multiple, Offset: offset}); !slices.Contains(paddings, p) {
				paddings = append(paddings, p)
			}
		}
	}
	for _, offset := range []int{0, 1, mostOffset, -1} {
		paddings = append(paddings, Padding{PowerOfTwo: true, Offset: offset})
		add(binary, offset)
	}
	add(round, 0)
	add(aligned, 0)
	return paddings
}

// FindRoundest returns the multiple of the highest power of two among some values, apart from the last. A padding that
// is not known yet is likeliest to have a step there. It is 0 if none is a multiple of smallestStep.
func FindRoundest(values proto.Range, smallestStep int) int {
	for unit := 1 << bits.Len(uint(values[1])); unit >= smallestStep; unit /= 2 {
		if round := (values[0] + unit - 1) / unit * unit; round < values[1] {
			return round
		}
	}
	return 0
}

// ListSteps returns the first few lengths in a range at which a new step begins. The range's own first length is not
// among them.
func (p Padding) ListSteps(lengths proto.Range, most int) (starts []int) {
	if p.IsZero() {
		return nil
	}
	for start := p.EndOfStep(lengths[0]) + 1; start <= lengths[1] && len(starts) < most; {
		starts = append(starts, start)
		start = p.EndOfStep(start) + 1
	}
	return starts
}

// ListTestSteps returns the last lengths of a few steps, the best test of the padding first. That is the longest one
// that a padding twice as coarse would not have, because buckets tend to widen with the length.
func (p Padding) ListTestSteps(lengths proto.Range) (ends []int) {
	const most = 4
	if p.IsZero() {
		return nil
	}
	previous := func(padded int) int { return padded - 2*p.Multiple }
	padded := p.Apply(lengths[1]) - p.Multiple
	switch {
	case p.PowerOfTwo:
		previous = func(padded int) int { return padded / 2 }
		padded /= 2
	case padded/p.Multiple%2 == 0:
		padded -= p.Multiple
	}
	for ; padded > 0 && padded-p.Offset >= lengths[0] && len(ends) < most; padded = previous(padded) {
		ends = append(ends, padded-p.Offset)
	}
	return ends
}

func (p Padding) isConfirmedBy(sizes []Size) bool { return p.IsZero() || p.findStep(sizes) != nil }

// findStep returns two of some sizes that lie directly before and after a step, or nil.
func (p Padding) findStep(sizes []Size) []Size {
	if p.IsZero() {
		return nil
	}
	for _, end := range sizes {
		next := Size{end.SeqLen + 1, end.Batch}
		if p.EndOfStep(end.SeqLen) == end.SeqLen && slices.Contains(sizes, next) {
			return []Size{end, next}
		}
	}
	return nil
}
