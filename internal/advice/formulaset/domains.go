package formulaset

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Sizes is a set of lengths and batch sizes, as domains that do not overlap. None of them is empty.
type Sizes []proto.Domain

// Contains reports whether a length and batch size are in the set.
func (s Sizes) Contains(seqLen, batch int) bool {
	return slices.ContainsFunc(s, func(d proto.Domain) bool { return d.Contains(seqLen, batch) })
}

// Covers reports whether all sizes of a domain are in the set.
func (s Sizes) Covers(d proto.Domain) bool { return len(Sizes{d}.Without(s...)) == 0 }

// Count returns how many sizes the set has.
func (s Sizes) Count() (sizes float64) {
	for _, d := range s {
		sizes += Area(d)
	}
	return sizes
}

// Span returns the smallest domain that holds the set, which must not be empty.
func (s Sizes) Span() proto.Domain {
	span := s[0]
	for _, d := range s {
		span.SeqLen = proto.Range{min(span.SeqLen[0], d.SeqLen[0]), max(span.SeqLen[1], d.SeqLen[1])}
		span.Batch = proto.Range{min(span.Batch[0], d.Batch[0]), max(span.Batch[1], d.Batch[1])}
	}
	return span
}

// Within returns the sizes that also lie in a domain.
func (s Sizes) Within(other proto.Domain) (inside Sizes) {
	for _, d := range s {
		if shared := overlap(d, other); Area(shared) > 0 {
			inside = append(inside, shared)
		}
	}
	return inside
}

// Without returns the sizes that lie in none of the holes.
func (s Sizes) Without(holes ...proto.Domain) Sizes {
	for _, hole := range holes {
		var left Sizes
		for _, d := range s {
			left = append(left, cutOut(d, hole)...)
		}
		s = left
	}
	return s
}

// cutOut returns the parts of a domain that lie outside a hole.
func cutOut(d, hole proto.Domain) Sizes {
	hole = overlap(d, hole)
	if Area(hole) == 0 {
		return Sizes{d}
	}
	parts := Sizes{
		{SeqLen: d.SeqLen, Batch: proto.Range{d.Batch[0], hole.Batch[0] - 1}},
		{SeqLen: proto.Range{d.SeqLen[0], hole.SeqLen[0] - 1}, Batch: hole.Batch},
		{SeqLen: proto.Range{hole.SeqLen[1] + 1, d.SeqLen[1]}, Batch: hole.Batch},
		{SeqLen: d.SeqLen, Batch: proto.Range{hole.Batch[1] + 1, d.Batch[1]}},
	}
	return slices.DeleteFunc(parts, func(part proto.Domain) bool { return Area(part) == 0 })
}

// Sizes returns the sizes that the set has a cap for.
func (s Set) Sizes() (sizes Sizes) {
	for _, c := range s.Target(proto.TargetCap) {
		sizes = append(sizes, c.Domain)
	}
	return sizes
}
