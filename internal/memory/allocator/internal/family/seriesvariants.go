package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// variantPass is Series.pass for an input between the recordings of variants.
func (s *Series) variantPass(c cell, first bool) (*pass, []int64, error) {
	highest, isKnown := s.scenarios[c]
	if !isKnown {
		var err error
		if highest, err = s.family.findHighestScenario(c); err != nil {
			return nil, nil, err
		}
		s.scenarios[c] = highest
	}
	p, err := s.passes.load(passKey{variant: highest.piece, first: first}, func() (*pass, error) {
		var fixed *fixedTensors
		if s.family.sides.covers(c) {
			fixed = &s.family.sides.fixed
		}
		return cutPass(highest.markInput(fixed), first)
	})
	return p, highest.values, err
}

// markInput returns a variant's program, with the complement of its formula's index for each size that depends on the
// input. fixed is nil unless the variant is that of a side.
func (p *piece) markInput(fixed *fixedTensors) *Program {
	recorded := p.listSizes(p.base, 0)[0]
	marked := markVarying(recorded, p.listVarying(fixed))
	run := specimen{steps: p.steps, sizes: make([]int64, len(p.steps)), streams: p.streams, places: p.places}
	allocations := 0
	for k, step := range p.steps {
		if step.Kind != caching.OpAlloc {
			continue
		}
		allocations++
		run.sizes[k] = marked[p.sizeOf[k]]
		if fixed != nil && allocations <= fixed.Loading {
			run.sizes[k] = recorded[p.sizeOf[k]]
		}
	}
	return run.rebuild()
}

// listVarying says for each size of a variant whether it may depend on the input. A side may have too few recordings to
// tell, so there it also goes by the tensors that are fixed in the whole job.
func (p *piece) listVarying(fixed *fixedTensors) []bool {
	varies := make([]bool, len(p.sizes))
	recorded := p.listSizes(p.base, 0)[0]
	for i, size := range p.sizes {
		r := size.irregular
		isScaled := p.scalable > 0 && size.uncertain
		varies[i] = isScaled || r != nil || size.leading().degree() > 0
		if fixed != nil {
			_, isFixed := slices.BinarySearch(fixed.Sizes, recorded[i])
			wasConstant := r != nil && slices.Min(r.sizes) == slices.Max(r.sizes)
			varies[i] = !isFixed || (varies[i] && !wasConstant)
		}
	}
	return varies
}

// findHighestScenario returns the scenario of a cell whose tensors have the highest peak. It fails if one of them is
// not made of a variant's formulas.
func (f *Family) findHighestScenario(c cell) (highest scenario, _ error) {
	scenarios, err := f.listSeriesScenarios(c)
	if err != nil {
		return highest, err
	}
	if len(scenarios) == 1 {
		return scenarios[0], nil
	}
	var most int64
	for _, s := range scenarios {
		program, err := s.assemble(c, s.values)
		if err != nil {
			return highest, err
		}
		if peak := findPeakBytes(program); peak > most {
			highest = s
			most = peak
		}
	}
	return highest, nil
}

// listSeriesScenarios returns those of each side that a cell may be on.
func (f *Family) listSeriesScenarios(c cell) (scenarios []scenario, _ error) {
	if !f.sides.covers(c) {
		runs := f.listOwned(c)
		if len(runs) == 0 {
			return nil, fmt.Errorf("%w: %v is not between the recordings of its side", ErrOutOfDomain, c)
		}
		return listVariantScenarios(runs, c), nil
	}
	first, last := f.sides.SidesAt(c.size())
	for side := first; side <= last; side++ {
		ofSide, err := f.sides.listSeriesScenarios(side, c)
		if err != nil {
			return nil, err
		}
		scenarios = append(scenarios, ofSide...)
	}
	return scenarios, nil
}

// listSeriesScenarios scales up the nearest recording of a side whose model does not reach a cell, as bound does.
func (s *sides) listSeriesScenarios(side int, c cell) ([]scenario, error) {
	if s.reaches(side, c) {
		return s.models[side].listSeriesScenarios(s.standIn(side, c))
	}
	from := s.findNearestRecorded(side, c)
	scenarios, err := s.models[side].listSeriesScenarios(from)
	for _, scaled := range scenarios {
		for i, varies := range scaled.listVarying(&s.fixed) {
			if varies {
				scaled.values[i] = scaleSize(scaled.values[i], s.findFactor(from, c))
			}
		}
	}
	return scenarios, err
}
