package family

import (
	"math"

	"github.com/oomfleet/oomfleet/allocator/internal/caching"
)

// Growth returns the bytes that are live at the peak of a run and do not depend on the input, and the highest
// power of the length in any allocation's size. The power is 0 if the recordings do not show it.
func (f *Family) Growth(seqLen, batch, chunk int) (fixed int64, degree int, err error) {
	c := cell{seqLen, batch, chunk}
	program, err := f.At(seqLen, batch, chunk)
	if err != nil {
		return 0, 0, err
	}
	if f.generate != nil {
		return f.generate.growth(program, c)
	}
	if f.epochs.covers(c) {
		return f.epochs.growth(c)
	}
	p, _ := f.piece(c)
	if runs := f.listOwned(c); len(runs) > 0 {
		p = listVariantScenarios(runs, c)[0].piece
	}
	grows, degree := findGrowing(p.sizes, p.scalable > 0)
	order := unroll(p.sites, len(p.steps), c.chunks()-p.base.chunks())
	return caching.SumFixedAtPeak(program, func(i int) bool { return grows[p.sizeOf[order[i]]] }), degree, nil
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
		case r.strided != nil:
			degree = max(degree, r.strided.Terms[0].Sides)
		case r.followsOrder():
			degree = max(degree, r.order.l)
		}
	}
	return grows, degree
}

// growth is Family.Growth for a job that goes through a data set.
func (e *epochs) growth(c cell) (fixed int64, degree int, err error) {
	runs, err := e.planRuns(c)
	if err != nil {
		return 0, 0, err
	}
	l := e.layOut(runs[0], map[plannedStep][]sizedStep{})
	likeliest := l.choose(0)
	var formulas []polynomial
	for _, s := range likeliest {
		formulas = append(formulas, e.pieces[e.roles[s.role].Forms[s.form].Piece].sizes...)
	}
	program, err := e.assemble(l.order, likeliest)
	if err != nil {
		return 0, 0, err
	}
	grows, degree := findGrowing(formulas, false)
	opGrows := func(i int) bool { return grows[caching.SizeIndex(program, i)] }
	return caching.SumFixedAtPeak(caching.Unshared(program), opGrows), degree, nil
}

// growth is Family.Growth for a generated program. It finds the power by doubling the length.
func (g Generator) growth(program *Program, c cell) (fixed int64, degree int, err error) {
	var outlines [3]Outline
	short := max(256, 2*c.chunk)
	for i, at := range []cell{c, {short, 1, c.chunk}, {2 * short, 1, c.chunk}} {
		if outlines[i], err = g(at.seqLen, at.batch, at.chunk); err != nil {
			return 0, 0, err
		}
	}
	for i := range min(len(outlines[1].Sizes), len(outlines[2].Sizes)) {
		degree = max(degree, int(math.Round(math.Log2(float64(max(1, outlines[2].Sizes[i]))/float64(max(1, outlines[1].Sizes[i]))))))
	}
	b, err := outlines[0].write()
	if err != nil {
		return 0, 0, err
	}
	marked := b.Draft() // only the sizes that vary have an index
	return caching.SumFixedAtPeak(program, func(i int) bool { return caching.SizeIndex(marked, i) >= 0 }), degree, nil
}
