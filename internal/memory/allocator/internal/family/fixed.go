package family

import (
	"math"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// Growth returns the bytes that are live at the peak of a run and do not depend on the input, and the highest
// power of the length in any allocation's size. The power is 0 if the recordings do not show it.
func (f *Family) Growth(seqLen, batch, chunk int) (fixed int64, degree int, err error) {
	c := cell{seqLen, batch, chunk}
	peak, degree, err := f.inspect(c)
	if err == nil && f.generate != nil {
		degree, err = f.generate.findDegree(chunk)
	}
	if err != nil {
		return 0, 0, err
	}
	return peak.Fixed, degree, nil
}

// Peak returns the moment of a run at which its tensors request the most bytes.
func (f *Family) Peak(seqLen, batch, chunk int) (caching.Peak, error) {
	peak, _, err := f.inspect(cell{seqLen, batch, chunk})
	return peak, err
}

// inspect returns a run's peak and, unless the family is generated, the highest power of the length in its sizes.
func (f *Family) inspect(c cell) (peak caching.Peak, degree int, err error) {
	if f.generate != nil {
		program, err := f.generate.sharedProgram(c)
		if err != nil {
			return peak, 0, err
		}
		varies := func(i int) bool { return caching.SizeIndex(program, i) >= 0 } // other sizes have no index
		return caching.InspectPeak(program, varies), 0, nil
	}
	program, err := f.At(c.seqLen, c.batch, c.chunk)
	if err != nil {
		return peak, 0, err
	}
	if f.sides.covers(c) {
		return f.sides.inspect(program), 0, nil // the sides may differ in their degree
	}
	if f.epochs.covers(c) {
		return f.epochs.inspect(c)
	}
	p, _ := f.piece(c)
	if runs := f.listOwned(c); len(runs) > 0 {
		p = listVariantScenarios(runs, c)[0].piece
	}
	grows, degree := findGrowing(p.sizes, p.scalable > 0)
	order := unroll(p.sites, len(p.steps), c.chunks()-p.base.chunks())
	return caching.InspectPeak(program, func(i int) bool { return grows[p.sizeOf[order[i]]] }), degree, nil
}

// findGrowing returns which sizes grow with the input, and the highest power of the length in them.
func findGrowing(sizes []polynomial, scalable bool) (grows []bool, degree int) {
	grows = make([]bool, len(sizes))
	for i, size := range sizes {
		isScaled := scalable && size.uncertain
		grows[i] = size.leading().degree() > 0 || size.irregular != nil || isScaled
		switch r := size.irregular; {
		case r == nil:
			degree = max(degree, size.leading().l)
		case r.product != nil:
			degree = max(degree, len(r.product.Dimensions))
		case r.strided != nil:
			degree = max(degree, r.strided.Terms[0].Sides)
		case r.followsOrder():
			degree = max(degree, r.order.l)
		}
	}
	return grows, degree
}

// inspect is Family.inspect for a job that goes through a data set.
func (e *epochs) inspect(c cell) (peak caching.Peak, degree int, err error) {
	runs, err := e.planRuns(c)
	if err != nil {
		return peak, 0, err
	}
	l := e.layOut(runs[0], map[plannedStep][]sizedStep{})
	likeliest := l.choose(0)
	var formulas []polynomial
	for _, s := range likeliest {
		formulas = append(formulas, e.pieces[e.roles[s.role].Forms[s.form].Piece].sizes...)
	}
	program, err := e.assemble(l.order, likeliest)
	if err != nil {
		return peak, 0, err
	}
	grows, degree := findGrowing(formulas, false)
	opGrows := func(i int) bool { return grows[caching.SizeIndex(program, i)] }
	return caching.InspectPeak(program, opGrows), degree, nil
}

// findDegree finds the highest power of the length in a generated program's sizes, by doubling the length.
func (g Generator) findDegree(chunk int) (degree int, err error) {
	length := max(256, 2*chunk)
	short, err := g(length, 1, chunk)
	if err != nil {
		return 0, err
	}
	long, err := g(2*length, 1, chunk)
	if err != nil {
		return 0, err
	}
	for i := range min(len(short.Sizes), len(long.Sizes)) {
		ratio := float64(max(1, long.Sizes[i])) / float64(max(1, short.Sizes[i]))
		degree = max(degree, int(math.Round(math.Log2(ratio))))
	}
	return degree, nil
}
