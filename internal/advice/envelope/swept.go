package envelope

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// rows are cells by ascending batch size, each row by ascending length.
type rows [][]Cell

// rowsOf keeps the largest boundary of each length and batch size.
func rowsOf(cells []Cell) (out rows) {
	byBatch := map[int][]Cell{}
	for _, c := range cells {
		byBatch[c.Batch] = append(byBatch[c.Batch], c)
	}
	for _, batch := range slices.Sorted(maps.Keys(byBatch)) {
		row := byBatch[batch]
		slices.SortFunc(row, func(a, b Cell) int { return cmp.Or(a.SeqLen-b.SeqLen, cmp.Compare(b.Boundary, a.Boundary)) })
		out = append(out, slices.CompactFunc(row, func(a, b Cell) bool { return a.SeqLen == b.SeqLen }))
	}
	return out
}

// findRange returns boxes that together hold every size between the smallest and the largest swept ones for which
// a cell at least as long and as large is known. A memory model may supply that cell. Batch size 1 gets a box of
// its own, because it often takes other code paths.
func (s *survey) findRange() (boxes []proto.Domain) {
	var lengths []int
	for _, c := range s.Swept {
		lengths = append(lengths, c.SeqLen)
	}
	slices.Sort(lengths)
	lengths = slices.Compact(lengths)

	known, longest := slices.Concat(s.rows...), 0
	for _, row := range slices.Backward(s.rows) {
		batch, above := row[0].Batch, longest
		longest = max(longest, row[len(row)-1].SeqLen)
		for i := len(lengths) - 1; lengths[i] > longest; i-- {
			if pt := s.replay(size{lengths[i], batch}); pt.replayed {
				known, longest = append(known, pt.Cell), lengths[i]
				break
			}
		}
		if longest > above {
			boxes = append(boxes, proto.Domain{SeqLen: proto.Range{lengths[0], longest}, Batch: proto.Range{0, batch}})
		}
	}
	s.rows = rowsOf(known)
	slices.Reverse(boxes)
	first := s.rows[0][0].Batch
	if first == 1 && boxes[0].Batch[1] > 1 {
		boxes = slices.Insert(boxes, 0, proto.Domain{SeqLen: boxes[0].SeqLen, Batch: proto.Range{1, 1}})
	}
	for i := range boxes {
		boxes[i].Batch[0], first = first, boxes[i].Batch[1]+1
	}
	for len(boxes) > mostFormulas {
		boxes = dropStep(boxes)
	}
	return boxes
}

// dropStep joins a box with the next one, which has shorter lengths, where that loses fewest sizes. It spares the first box.
func dropStep(boxes []proto.Domain) []proto.Domain {
	lost := func(i int) int { return (boxes[i].SeqLen[1] - boxes[i+1].SeqLen[1]) * width(boxes[i].Batch) }
	best := 1
	for i := 2; i < len(boxes)-1; i++ {
		if lost(i) < lost(best) {
			best = i
		}
	}
	boxes[best+1].Batch[0] = boxes[best].Batch[0]
	return slices.Delete(boxes, best, best+1)
}

// estimate returns an amount that the tensors of a size in the range do not exceed. That is the boundary of a larger
// cell, or lies between those of a smaller and a larger one. Batch size 1 says nothing about other batch sizes.
func (r rows) estimate(at size, fixed proto.Bytes) proto.Bytes {
	var lowest, below proto.Bytes
	var belowBatch int
	for _, row := range r {
		batch, bytes := row[0].Batch, estimateInRow(row, at.seqLen, fixed)
		switch {
		case bytes == 0:
		case batch == at.batch && row[0].SeqLen <= at.seqLen:
			return bytes
		case batch >= at.batch:
			if below > 0 && below < bytes {
				bytes = below + share(float64(at.batch-belowBatch)/float64(batch-belowBatch), bytes-below)
			}
			lowest = min(cmp.Or(lowest, bytes), bytes)
		case batch > 1:
			below, belowBatch = bytes, batch
		}
	}
	return lowest
}

// estimateInRow interpolates between the two nearest lengths, and returns 0 beyond the longest. Memory is a sum of powers
// of the length. Divided by any whole power it is convex, so every such chord lies above it, and the lowest chord is taken.
func estimateInRow(row []Cell, seqLen int, fixed proto.Bytes) proto.Bytes {
	i, found := slices.BinarySearchFunc(row, seqLen, func(c Cell, l int) int { return c.SeqLen - l })
	switch {
	case i == len(row):
		return 0
	case found || i == 0:
		return row[i].Boundary
	}
	a, b := row[i-1], row[i]
	part, lowest := float64(seqLen-a.SeqLen)/float64(b.SeqLen-a.SeqLen), math.Inf(1)
	for power := range 3 {
		scaled := func(c Cell) float64 {
			return float64(c.Boundary-fixed) * math.Pow(float64(seqLen)/float64(c.SeqLen), float64(power))
		}
		lowest = min(lowest, (1-part)*scaled(a)+part*scaled(b))
	}
	return max(fixed+proto.Bytes(lowest), min(a.Boundary, b.Boundary))
}
