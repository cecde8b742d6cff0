package envelope

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// findRange returns boxes that together hold the sizes between the smallest and the largest swept ones that have a
// boundary, without the holes. Batch size 1 gets a box of its own, because it often takes other code paths.
func (s *survey) findRange() (boxes []proto.Domain) {
	var lengths []int
	longest := map[int]int{} // by batch size
	for _, c := range s.Swept {
		lengths, longest[c.Batch] = append(lengths, c.SeqLen), max(longest[c.Batch], c.SeqLen)
	}
	lengths = slices.Compact(slices.Sorted(slices.Values(lengths)))
	batches := slices.Sorted(maps.Keys(longest))
	for i, batch := range batches {
		box := proto.Domain{SeqLen: proto.Range{lengths[0], longest[batch]}, Batch: proto.Range{batch, batch}}
		if i > 0 {
			box.Batch[0] = batches[i-1] + 1
		}
		// A larger cell or a memory model may reach further than this batch size was swept.
		for k := len(lengths) - 1; lengths[k] > box.SeqLen[1]; k-- {
			if s.reaches(Size{lengths[k], batch}) && s.reaches(Size{lengths[k], box.Batch[0]}) {
				box.SeqLen[1] = lengths[k]
			}
		}
		if last := len(boxes) - 1; last >= 0 && boxes[last].SeqLen == box.SeqLen && boxes[last].Batch[1] > 1 {
			boxes[last].Batch[1] = batch
		} else {
			boxes = append(boxes, box)
		}
	}
	for len(boxes) > mostFormulas {
		boxes = dropStep(boxes)
	}
	boxes = formulaset.Sizes(boxes).Without(s.Holes...)
	if len(boxes) == 0 {
		c := s.Swept[0]
		return []proto.Domain{{SeqLen: proto.Range{c.SeqLen, c.SeqLen}, Batch: proto.Range{c.Batch, c.Batch}}}
	}
	for len(boxes) > mostFormulas {
		i := slices.Index(boxes, slices.MinFunc(boxes, func(a, b proto.Domain) int { return cmp.Compare(weight(a), weight(b)) }))
		boxes = slices.Delete(boxes, i, i+1)
	}
	return boxes
}

func (s *survey) reaches(at Size) bool { return s.find(at).evidence.Boundary > 0 }

// dropStep joins a box with the next one at the shorter of their lengths, where that loses fewest sizes. It spares the first box.
func dropStep(boxes []proto.Domain) []proto.Domain {
	joined := func(i int) proto.Domain {
		a, b := boxes[i], boxes[i+1]
		return proto.Domain{SeqLen: proto.Range{a.SeqLen[0], min(a.SeqLen[1], b.SeqLen[1])}, Batch: proto.Range{a.Batch[0], b.Batch[1]}}
	}
	lost := func(i int) int { return area(boxes[i]) + area(boxes[i+1]) - area(joined(i)) }
	best := 1
	for i := 2; i < len(boxes)-1; i++ {
		if lost(i) < lost(best) {
			best = i
		}
	}
	return slices.Replace(boxes, best, best+2, joined(best))
}
