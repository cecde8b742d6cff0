package family

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// batchReach is how many times the largest recorded batch a model of the batch
// alone covers. Unlike the length, the batch enters almost every size linearly.
const batchReach = 4096

// estimator builds a piece from recordings that need not agree in every
// allocation. The piece does what the largest recording did, since larger runs are
// likeliest to choose the same kernels. The others show how each size grows.
type estimator struct {
	*piece
	template  specimen
	tensors   []allocation // of the template
	overlays  []overlay    // smallest run first; the last is the template's own
	monomials []monomial
	fits      []sizeFit // parallel to piece.sizes
}

// sizeFit is the evidence for one formula of a piece.
type sizeFit struct {
	samples
	role    blockRole
	quality fitQuality
}

type blockRole = int64

const (
	roleWorkspace blockRole = iota
	roleTensor
)

// compareWork orders runs by size. Of repeated runs, the one that allocates most comes first.
func compareWork(a, b specimen) int {
	return cmp.Or(cmp.Compare(a.seqLen*a.batch, b.seqLen*b.batch), cmp.Compare(a.seqLen, b.seqLen), cmp.Compare(b.sumBytes(), a.sumBytes()))
}

func (s *specimen) sumBytes() (sum float64) {
	for _, size := range s.sizes {
		sum += float64(size)
	}
	return sum
}

// estimatePiece builds a piece from recordings of one chunk size, sorted by
// compareWork. Runs of too few chunks to show the loops stay outside its domain.
func estimatePiece(runs []specimen) (*piece, error) {
	p, err := estimateFromAll(runs)
	if err != nil && len(runs) > 2 && runs[0].chunk > 0 && runs[0].chunks() < 3 {
		return estimatePiece(runs[1:])
	}
	return p, err
}

func estimateFromAll(runs []specimen) (*piece, error) {
	cells, err := listCells(runs)
	if err != nil {
		return nil, err
	}
	monomials, err := chooseMonomials(cells)
	if err != nil {
		return nil, err
	}
	t := runs[len(runs)-1]
	e := &estimator{piece: &piece{base: t.cell, steps: t.steps, streams: t.streams, places: t.places}, template: t, monomials: monomials}
	if t.chunk > 0 {
		if e.sites, err = findAddedTurns(runs[0], t); err != nil {
			return nil, fmt.Errorf("%v and %v: %w", runs[0].cell, t.cell, err)
		}
	}
	if err := e.fitRuns(runs); err != nil {
		return nil, err
	}
	e.setDomain(cells)
	if err := cmp.Or(e.checkGrowth(), e.checkTensorCount(), e.checkPeaks()); err != nil {
		return nil, err
	}
	e.dropRepeats()
	return e.piece, nil
}

// listCells returns the cell of each run. It refuses an empty run.
func listCells(runs []specimen) (cells []cell, err error) {
	for _, r := range runs {
		if !slices.ContainsFunc(r.sizes, func(size int64) bool { return size > 0 }) {
			return nil, fmt.Errorf("%w: the run at %v allocates nothing", ErrSequencesDiffer, r.cell)
		}
		cells = append(cells, r.cell)
	}
	return cells, nil
}

// fitRuns lays the runs over the template and gives each of its allocations a formula.
func (e *estimator) fitRuns(runs []specimen) (err error) {
	if e.tensors, err = listTensors(e.template.steps, e.template.sizes); err != nil {
		return err
	}
	for _, r := range runs {
		o, err := e.layOver(r)
		if err != nil {
			return err
		}
		e.overlays = append(e.overlays, o)
	}
	if err = e.fitSizes(); err == nil {
		e.guessSizes()
	}
	return err
}

// chooseMonomials lists the terms that a size may have, given what varies among the cells.
func chooseMonomials(cells []cell) ([]monomial, error) {
	first, last := cells[0], cells[len(cells)-1]
	lengths := slices.ContainsFunc(cells, func(c cell) bool { return c.seqLen != first.seqLen })
	batches := slices.ContainsFunc(cells, func(c cell) bool { return c.batch != first.batch })
	logRatio := func(a, b int) float64 { return math.Log(float64(a) / float64(b)) }
	independent := slices.ContainsFunc(cells, func(c cell) bool {
		return math.Abs(logRatio(c.seqLen, first.seqLen)*logRatio(last.batch, first.batch)-logRatio(c.batch, first.batch)*logRatio(last.seqLen, first.seqLen)) > 0.01
	})
	switch {
	case !lengths && !batches:
		return nil, fmt.Errorf("%w: only %v was recorded; record at least two batch sizes or lengths, better three", ErrTooFewTraces, first)
	case !lengths:
		return []monomial{{0, 0}, {0, 1}, {0, 2}}, nil // the square: contrastive losses compare all pairs
	case batches && !independent:
		return nil, fmt.Errorf("%w: length and batch change together; add a run that changes only one of them", ErrTooFewTraces)
	}
	return basis(3, batches), nil
}

// maxFormulas bounds the different sizes of one piece, and with them the time to fit.
const maxFormulas = 1 << 16

// fitSizes gives every allocation a formula. Those with the same sizes share one.
func (e *estimator) fitSizes() error {
	roles := make([]blockRole, len(e.steps))
	for _, t := range e.tensors {
		roles[t.from] = roleTensor
	}
	var pts points
	for _, o := range e.overlays {
		pts.cells, pts.sizes = append(pts.cells, o.cell), append(pts.sizes, o.sizes)
	}
	firsts := e.numberSizes(append([][]int64{roles}, pts.sizes...))
	if len(firsts) > maxFormulas {
		return fmt.Errorf("%w: the runs have more than %d different sizes; record fewer steps, with inputs of one shape", ErrNotPolynomial, maxFormulas)
	}
	for _, k := range firsts {
		s := pts.samplesAt(k)
		size, quality := s.fitFormula(e.monomials)
		e.sizes, e.fits = append(e.sizes, size), append(e.fits, sizeFit{s, roles[k], quality})
	}
	return nil
}

// guessSizes gives formulas to the allocations that have none. Each is assumed to
// grow like the growing tensor nearest in size, which errs upwards for buffers
// that are in truth constant or bounded.
func (e *estimator) guessSizes() {
	growth := map[int64]monomial{} // by size in the template
	for i, f := range e.fits {
		size, m := f.sizes[len(f.sizes)-1], e.sizes[i].leading()
		if f.quality != fitGuessed && f.role == roleTensor && m.degree() >= growth[size].degree() {
			growth[size] = m
		}
	}
	growing := slices.DeleteFunc(slices.Sorted(maps.Keys(growth)), func(size int64) bool { return growth[size].degree() == 0 })
	for i, f := range e.fits {
		if f.quality != fitGuessed {
			continue
		}
		size, m := f.sizes[len(f.sizes)-1], findLinear(e.monomials)
		if at, _ := slices.BinarySearch(growing, size); len(growing) > 0 && m.l > 0 {
			m.l = max(m.l, growth[growing[min(at, len(growing)-1)]].l)
		}
		twin, hasTwin := growth[size]
		switch {
		case f.role == roleWorkspace:
			e.sizes[i] = f.extendLine(m)
		case hasTwin && (twin.degree() > 0 || len(f.sizes) == 1):
			e.sizes[i] = f.scaleLast(twin)
		default:
			e.sizes[i] = f.scaleLast(m)
		}
	}
}

func (e *estimator) setDomain(cells []cell) {
	d := reachOf(cells)
	d.Tested, d.partialTested = Untested, Untested
	d.Estimated = slices.ContainsFunc(e.overlays, func(o overlay) bool { return !o.identical }) ||
		slices.ContainsFunc(e.fits, func(f sizeFit) bool { return f.quality != fitExact })
	if findLinear(e.monomials).l == 0 {
		// Far beyond the recordings other kernels run, however well these agree.
		d.SeqLenFrom, d.SeqLenTo, d.BatchTo, d.Estimated = e.base.seqLen, e.base.seqLen, batchReach*e.base.batch, true
		if d.Chunk == 0 {
			d.BatchFrom = 1
		}
	}
	for i, f := range e.fits {
		e.sizes[i].uncertain = f.quality == fitGuessed || f.role == roleWorkspace
	}
	e.domain = d
}

// shortRun is the number of steps up to which a model keeps all of a run.
const shortRun = 30_000

// dropRepeats shortens a long run to three times the part in which new sizes or
// new peaks appear. The training steps after that would only slow every prediction.
func (e *estimator) dropRepeats() {
	if len(e.sites) > 0 {
		return
	}
	lastNew, peak := int32(0), int64(0)
	for i, live := range sumLive(e.tensors, func(i int) int64 { return e.tensors[i].size }) {
		if live > peak+caching.SmallSize {
			lastNew, peak = e.tensors[i].from, live
		}
	}
	// Formulas are numbered in the order of their first use.
	keep := max(shortRun, 3*int(lastNew), 3*slices.Index(e.sizeOf, int32(len(e.sizes)-1)))
	if e.domain.Estimated && keep < len(e.steps) {
		e.steps, e.sizeOf = e.steps[:keep], e.sizeOf[:keep]
	}
}
