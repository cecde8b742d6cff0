package jumpmap

import (
	"math"
	"math/bits"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// MostOffset bounds the tokens that a job adds to its input, or takes from it, before it pads that.
const MostOffset = 2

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
	isInRange := uint(p.Multiple) <= math.MaxInt32 && -MostOffset <= p.Offset && p.Offset <= MostOffset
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
