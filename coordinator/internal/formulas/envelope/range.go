package envelope

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// Range returns the sizes that Fit would make formulas for. The group must have a swept size.
func (g Group) Range() formulaset.Sizes {
	s := survey{Group: g}
	return s.findRange()
}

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
			at := func(batch int) Size { return Size{SeqLen: lengths[k], Batch: batch} }
			if s.reaches(at(batch)) && s.reaches(at(box.Batch[0])) {
				box.SeqLen[1] = lengths[k]
			}
		}
		if last := len(boxes) - 1; last >= 0 && boxes[last].SeqLen == box.SeqLen && boxes[last].Batch[1] > 1 {
			boxes[last].Batch[1] = batch
		} else {
			boxes = append(boxes, box)
		}
	}
	boxes = regroup(formulaset.Sizes(boxes).Without(s.Holes...))
	if len(boxes) == 0 {
		return []proto.Domain{s.Swept[0].Domain()}
	}
	for len(boxes) > mostFormulas {
		boxes = dropSmallestStep(boxes)
	}
	return boxes
}

func (s *survey) reaches(at Size) bool { return s.find(at).evidence.Boundary > 0 }

// cutAtEdge returns a range in boxes that each lie within the vouched sizes or outside them. That may add
// mostFormulas boxes. If it would add more, the smallest steps of the vouched sizes go to the outside.
func cutAtEdge(whole, vouched formulaset.Sizes) formulaset.Sizes {
	var inside formulaset.Sizes
	for _, box := range whole {
		inside = append(inside, vouched.Within(box)...)
	}
	inside = regroup(inside)
	if len(inside) == 0 {
		return whole
	}
	most := len(whole) + mostFormulas
	for len(inside) > most {
		inside = dropSmallestStep(inside)
	}
	for {
		boxes := slices.Concat(inside, regroup(whole.Without(inside...)))
		if len(boxes) <= most || len(inside) == 0 {
			slices.SortFunc(boxes, compareDomains)
			return boxes
		}
		inside = dropSmallestStep(inside)
	}
}

// cutAtRegions returns the same sizes in boxes that each lie within one region, or outside them all.
func cutAtRegions(boxes, regions formulaset.Sizes) formulaset.Sizes {
	if len(regions) == 0 {
		return boxes
	}
	cut := slices.Clone(boxes.Without(regions...))
	for _, region := range regions {
		cut = append(cut, boxes.Within(region)...)
	}
	slices.SortFunc(cut, compareDomains)
	return cut
}
