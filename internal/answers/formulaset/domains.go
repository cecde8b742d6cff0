package formulaset

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
)

// Size is a length and a batch size. It is the type in which the registry stores one with a job's jumps.
type Size = jumpmap.Size

// Between returns the sizes for which one of some others is at least as long and as large, and another at most.
func Between(sizes []Size) (between Sizes) {
	rows := lists.Group(slices.SortedFunc(slices.Values(sizes), Size.Compare), func(s Size) int { return s.Batch })
	longestFrom := make([]int, len(rows)+1)
	for i, row := range slices.Backward(rows) {
		longestFrom[i] = max(longestFrom[i+1], row[len(row)-1].SeqLen)
	}
	shortest := math.MaxInt
	for i, row := range rows {
		batch := row[0].Batch
		shortest = min(shortest, row[0].SeqLen)
		between = between.withRow(proto.Range{shortest, longestFrom[i]}, proto.Range{batch, batch})
		if i+1 < len(rows) {
			between = between.withRow(proto.Range{shortest, longestFrom[i+1]},
				proto.Range{batch + 1, rows[i+1][0].Batch - 1})
		}
	}
	return between
}

// withRow adds a domain above all others, and joins it to the last one if they have the same lengths.
func (s Sizes) withRow(lengths, batches proto.Range) Sizes {
	last := len(s) - 1
	switch {
	case lengths[0] > lengths[1] || batches[0] > batches[1]:
		return s
	case last >= 0 && s[last].SeqLen == lengths && s[last].Batch[1]+1 == batches[0]:
		s[last].Batch[1] = batches[1]
		return s
	}
	return append(s, proto.Domain{SeqLen: lengths, Batch: batches})
}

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

// CutAt returns the set with each cap and reserve cut into pieces that lie wholly inside or outside some sizes.
func (s Set) CutAt(sizes Sizes) (cut Set) {
	for _, c := range s {
		outside := Sizes{c.Domain}.Without(sizes...)
		if !c.IsLimit() || len(outside) == 0 {
			cut = append(cut, c)
			continue
		}
		for _, c.Domain = range slices.Concat(Sizes{c.Domain}.Without(outside...), outside) {
			cut = append(cut, c)
		}
	}
	return cut
}

// LeastCheck returns the length that a check run must have to vouch for a size, and the batch size that one must have.
func LeastCheck(size Size) Size {
	return Size{SeqLen: size.SeqLen - size.SeqLen/4, Batch: size.Batch - size.Batch/2}
}
