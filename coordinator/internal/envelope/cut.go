package envelope

import (
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
)

// mostBoxes is how many boxes the optional cuts may make. The other formulas are needed to save memory.
const mostBoxes = 8

// Range returns the sizes that Fit would make formulas for. The group must have a swept size.
func (g Group) Range() formulaset.Sizes {
	s := survey{Group: g}
	return s.findRange()
}

// cutRange returns the range in boxes that do not cross the edge of Checked or, if there is room, those of Earlier.
func (s *survey) cutRange() formulaset.Sizes {
	boxes := cutAround(s.findRange(), s.Checked)
	for _, earlier := range s.Earlier {
		if finer := cutAround(boxes, earlier); len(finer) <= mostBoxes {
			boxes = finer
		}
	}
	return boxes
}

// cutAround cuts each box that lies partly within some sizes.
func cutAround(boxes, sizes formulaset.Sizes) (parts formulaset.Sizes) {
	for _, box := range boxes {
		if sizes.Covers(box) {
			parts = append(parts, box)
			continue
		}
		parts = append(parts, sizes.Within(box)...)
		parts = append(parts, formulaset.Sizes{box}.Without(sizes...)...)
	}
	return parts
}
