package envelope

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// floorSample is the most sizes whose boundaries are searched in full, to learn the floors of the others.
	floorSample = 256
	// fewestForFloor is how many of those sizes each floor rests on.
	fewestForFloor = 24
	// A floor lies a little below the envelope so far, since the final one may have other pieces. In a slow fit
	// it lies a little above: the last percent or two of each boundary would take most of the replays.
	floorShare, floorShareIfSlow = 0.99, 1.01
)

// setFloors makes later searches stop at the envelope of the boundaries so far. How far below it a size lies
// changes no formula, and most sizes then take one replay instead of dozens.
func (s *survey) setFloors(parts []part) {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return len(p.points) == 0 })
	if s.Events == 0 || len(parts) == 0 {
		return
	}
	if s.affordsAll(parts) { // floors would hide which sizes need little, and the closest would be searched twice
		return
	}
	shape, share := s.chooseShape(parts), floorShare
	if s.IsSlow() && !s.traits.ExactModel {
		share = floorShareIfSlow
	}
	s.floors = nil
	for _, p := range s.split(parts, shape, fewestForFloor) {
		bounds := p.bounds()
		for i, pt := range p.points {
			bounds[i].Bytes = int64(share * float64(pt.evidence.Boundary))
		}
		s.floors = append(s.floors, fitEnvelope(p.domain, bounds, shape))
	}
}

// affordsAll reports whether every size of the parts is going to be replayed.
func (s *survey) affordsAll(parts []part) bool {
	sizes := 0
	for _, p := range parts {
		sizes += area(p.domain)
	}
	return !s.Draft && sizes <= budgetsForAll*(eventBudget/s.costOfSize())
}

// floorAt returns the cap below which a size's boundary is not searched, or 0.
func (s *survey) floorAt(at Size) proto.Bytes {
	for _, f := range s.floors {
		if f.Domain.Contains(at.SeqLen, at.Batch) {
			return f.Bytes(at.SeqLen, at.Batch).RoundDown(proto.DefaultStep)
		}
	}
	return 0
}

func fitEnvelope(d proto.Domain, bounds []fit.Bound, shape fit.EnvelopeOptions) proto.Coefficients {
	c := proto.Coefficients{Domain: d}
	terms, _, _ := shape.Fit(bounds)
	for _, t := range terms {
		c.Terms = append(c.Terms, proto.Term(t))
	}
	return c
}
