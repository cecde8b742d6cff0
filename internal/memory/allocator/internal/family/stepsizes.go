package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// enoughSizes is how many input sizes show how a step's tensors grow, so that no other step is needed for that.
const enoughSizes = 6

// chooseExamples returns the steps that a piece's formulas are fitted to, smallest first. If its own are too few,
// it adds steps of other sizes that leave as many blocks, and then any of its loop.
func (f *epochsFitter) chooseExamples(index int) (own, examples []recordedStep) {
	for _, s := range f.recorded {
		if s.piece == index {
			own = append(own, s)
		}
	}
	examples = slices.Clone(own)
	for _, alike := range []bool{true, false} {
		if showGrowth(examples, f.domain) {
			break
		}
		for _, s := range f.recorded {
			isNew := !slices.ContainsFunc(examples, func(other recordedStep) bool { return other.cell == s.cell })
			if isNew && s.pool == own[0].pool && (s.survivors == own[0].survivors) == alike {
				examples = append(examples, s)
			}
		}
	}
	slices.SortStableFunc(examples, func(a, b recordedStep) int { return compareWork(a.specimen, b.specimen) })
	return own, examples
}

// showGrowth reports whether steps are enough to tell the formulas of their tensors.
func showGrowth(steps []recordedStep, d Domain) bool {
	cells := map[cell]bool{}
	lengths := map[int]bool{}
	batches := map[int]bool{}
	for _, s := range steps {
		cells[s.cell] = true
		lengths[s.seqLen] = true
		batches[s.batch] = true
	}
	enoughLengths := len(lengths) >= 3 || d.SeqLenFrom == d.SeqLenTo
	enoughBatches := len(batches) >= 3 || d.BatchFrom == d.BatchTo
	return len(cells) >= enoughSizes && enoughLengths && enoughBatches
}

// fitPiece gives a piece its size formulas.
func (f *epochsFitter) fitPiece(index int, pad jumps.Padding) error {
	own, examples := f.chooseExamples(index)
	if len(examples) > maxRecordings {
		return fmt.Errorf("%w: a step was recorded at more than %d sizes", caching.ErrTooMuchWork, maxRecordings)
	}
	var runs []specimen
	var cells []cell
	for _, s := range examples {
		runs = append(runs, s.specimen)
		cells = append(cells, s.cell)
	}
	monomials, err := chooseMonomials(cells)
	if err != nil {
		return err
	}
	p := f.pieces[index]
	p.base = own[0].cell
	p.domain = spanOf(cells)
	for _, s := range own {
		if !slices.Contains(p.own, s.cell) {
			p.own = append(p.own, s.cell)
		}
	}
	if !slices.ContainsFunc(p.steps, func(s step) bool { return s.Kind == caching.OpAlloc }) {
		p.sizeOf = make([]int32, len(p.steps))
		return nil
	}
	e := &estimator{piece: p, template: own[0].specimen, monomials: monomials}
	if err := e.fitVariant(runs, newKnownShapes(pad)); err != nil {
		return err
	}
	for i := range p.sizes {
		// With many paddings to choose from, some sum of fractions passes through almost any samples.
		if size := &p.sizes[i]; size.irregular == nil && len(size.terms) > 1 && !size.hasWholeCoefficients() {
			*size = e.fits[i].scaleLast(findLinear(monomials))
			size.irregular = newIrregular(e.fits[i].samples)
		}
		if p.sizes[i].irregular.isGuessed() {
			p.sizes[i] = e.refit(i, examples, index)
		}
	}
	return nil
}

// refit returns a better formula for a size that follows no polynomial of its step's size, or the one that it has.
// What comes after a step counts as its part, and follows the size of the run or of the next step. And an
// allocation may have been matched wrongly with those of other pieces, so that only the piece's own steps tell.
func (e *estimator) refit(formula int, examples []recordedStep, piece int) polynomial {
	for _, onlyOwn := range []bool{false, true} {
		for source := range sizeSources {
			var s samples
			for i, size := range e.listRecorded(formula) {
				if size > 0 && (!onlyOwn || examples[i].piece == piece) {
					s.cells = append(s.cells, examples[i].cells[source])
					s.sizes = append(s.sizes, size)
				}
			}
			if size, ok := s.fitPlain(e.monomials); ok {
				size.source = source
				return size
			}
		}
	}
	return e.sizes[formula]
}

// listRecorded returns the size of a formula's allocations in each run, or 0 where the run lacks them.
func (e *estimator) listRecorded(formula int) (sizes []int64) {
	first := 0
	for e.steps[first].Kind != caching.OpAlloc || int(e.sizeOf[first]) != formula {
		first++
	}
	for _, o := range e.overlays {
		sizes = append(sizes, o.sizes[first])
	}
	return sizes
}

// fitPlain finds the one monomial of which three or more samples are the same multiple.
func (s samples) fitPlain(monomials []monomial) (found polynomial, ok bool) {
	if len(countEqual(s.cells)) < 3 {
		return found, false
	}
	fitting := 0
	for _, m := range monomials {
		if size, scatter := s.fitMonomial([]monomial{m}); scatter < exactScatter {
			found = size
			fitting++
		}
	}
	return found, fitting == 1
}
