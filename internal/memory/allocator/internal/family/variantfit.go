package family

import (
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

const (
	// nearbyRuns is how many smaller and how many larger recordings show a variant how its sizes grow.
	nearbyRuns = 8
	// maxVariantSteps bounds the steps of all variants together, so that the model can be stored.
	maxVariantSteps = maxSteps / 2
	// maxRecordings bounds the recordings of one model, and with them the time for a prediction.
	maxRecordings = 256
)

// WithRecordings returns a family that reproduces each of the recordings, and covers all lengths and batch
// sizes between them. It adds one variant for each sequence of operations that the recordings show: kernels are
// chosen by size, so temporary buffers come and go. A job that goes through a data set gets a model of its steps
// instead; see epochs. f answers for larger sizes and wherever it is exact; it may be empty. stop may be nil.
func (f *Family) WithRecordings(recordings []Recording, stop func() bool) (*Family, error) {
	groups, err := groupByChunk(recordings)
	if err != nil {
		return nil, err
	}
	out, steps := *f, 0
	for _, runs := range groups {
		slices.SortStableFunc(runs, compareWork)
		cells, err := listCells(runs)
		if err != nil {
			return nil, err
		}
		box := spanOf(cells)
		if f.coversAll(box, func(p *piece) bool { return !p.domain.Estimated }) {
			continue
		}
		epochs, err := fitEpochs(runs, jumps.Padding{}, SweepOptions{Settings: Settings{Ties: f.ties}, Stop: stop})
		if err != nil {
			return nil, err
		}
		if epochs != nil {
			out.epochs = epochs
			continue
		}
		variants, err := fitVariants(runs, cells, jumps.Padding{}, stop)
		if err != nil {
			return nil, err
		}
		setDomains(variants, box)
		for _, v := range variants {
			steps += len(v.steps)
		}
		out.variants = slices.Concat(out.variants, variants)
	}
	if steps > maxVariantSteps || steps > 0 && len(recordings) > maxRecordings {
		return nil, fmt.Errorf("%w: a memory model holds at most %d recordings with %d different operations; "+
			"record fewer sizes or steps", caching.ErrTooMuchWork, maxRecordings, maxVariantSteps)
	}
	return &out, nil
}

func setDomains(variants []*piece, box Domain) {
	for _, v := range variants {
		v.domain = estimatedDomain(box)
	}
}

func estimatedDomain(box Domain) Domain {
	box.Estimated = true
	box.Tested = Untested
	box.partialTested = Untested
	return box
}

// fitVariants takes runs of one chunk size, sorted by compareWork, their cells, and the job's padding if it is known.
func fitVariants(runs []specimen, cells []cell, pad jumps.Padding, stop func() bool) (variants []*piece, err error) {
	monomials, err := chooseMonomials(cells)
	if err != nil {
		return nil, err
	}
	if hasLoop(runs) { // allocations cannot be matched one by one
		return keepWhole(runs)
	}
	for i := range runs {
		sortFrees(runs[i].steps)
	}
	estimators, owner := listEstimators(runs, monomials)
	known := newKnownShapes(pad)
	byRecordings := func(a, b *estimator) int { return len(b.own) - len(a.own) }
	for _, e := range slices.SortedStableFunc(slices.Values(estimators), byRecordings) {
		if stop != nil && stop() {
			return nil, caching.ErrStopped
		}
		var nearby []specimen
		for j, r := range runs {
			if slices.Contains(owner[max(0, j-nearbyRuns):min(len(runs), j+nearbyRuns+1)], e.piece) {
				nearby = append(nearby, r)
			}
		}
		if err := e.fitVariant(nearby, known); err != nil {
			return nil, err
		}
		e.overlays = nil // they are large
	}
	return lists.Map(estimators, func(e *estimator) *piece { return e.piece }), nil
}

// listEstimators returns one for each sequence of steps among some runs, and the piece that each run belongs to.
func listEstimators(runs []specimen, monomials []monomial) (estimators []*estimator, owner []*piece) {
	owner = make([]*piece, len(runs))
	for i, template := range slices.Backward(runs) {
		if owner[i] != nil {
			continue
		}
		p := &piece{base: template.cell, steps: template.steps, streams: template.streams, places: template.places}
		for j, r := range runs[:i+1] {
			if slices.Equal(r.steps, template.steps) && slices.EqualFunc(r.streams, template.streams, equallyPrivate) {
				owner[j] = p
				p.own = append(p.own, r.cell)
			}
		}
		estimators = append(estimators, &estimator{piece: p, template: template, monomials: monomials})
	}
	return estimators, owner
}

// hasLoop reports whether the number of operations follows the input, as in a loop over tokens. The runs are sorted by
// compareWork.
func hasLoop(runs []specimen) bool {
	first := &runs[0]
	last := &runs[len(runs)-1]
	hasMoreSteps := 2*len(last.steps) > 3*len(first.steps) || addsSteps(first, last)
	return first.chunk > 0 || (hasMoreSteps && !keepsItsSteps(runs))
}

// keepsItsSteps reports whether the largest run takes as many steps as one of half its length, and about as many as one
// of its smallest batch size. If smaller runs take fewer, the job has switched to another algorithm, and has no loop.
func keepsItsSteps(runs []specimen) bool {
	last := runs[len(runs)-1]
	smallest := slices.MinFunc(runs, func(a, b specimen) int { return a.batch - b.batch }).batch
	isShorter := func(r specimen) bool { return 2*r.seqLen <= last.seqLen && len(r.steps) == len(last.steps) }
	isSmaller := func(r specimen) bool { return r.batch == smallest && 21*len(r.steps) >= 20*len(last.steps) }
	return slices.ContainsFunc(runs, isShorter) && slices.ContainsFunc(runs, isSmaller)
}

// addsSteps reports whether the larger run has further steps with sizes of their own, as in decoding with a growing cache.
func addsSteps(smaller, larger *specimen) bool {
	return 20*len(larger.steps) > 21*len(smaller.steps) && len(countEqual(larger.sizes)) > len(countEqual(smaller.sizes))+32
}

// sortFrees puts frees that follow each other into one order, newest block first. Their order changes
// nothing in the allocator, and it differs from run to run where PyTorch clears a hash table.
func sortFrees(steps []step) {
	for i := 1; i < len(steps); i++ {
		// A free names its block by the number of newer blocks that are still alive.
		for k := i; k > 0 && areFreesToSwap(steps[k-1], steps[k]); k-- {
			steps[k-1], steps[k] = steps[k], steps[k-1]
			steps[k].Arg--
		}
	}
}

// areFreesToSwap reports whether two steps in a row free an older block and then a newer one.
func areFreesToSwap(first, second step) bool {
	return first.Kind == caching.OpFree && second.Kind == caching.OpFree && second.Arg < first.Arg
}

// fitVariant gives each allocation an exact formula if there is one. Otherwise it keeps the recorded sizes.
func (e *estimator) fitVariant(runs []specimen, known *knownShapes) error {
	if err := e.fitRuns(runs); err != nil {
		return err
	}
	var open []int
	for i := range e.fits {
		f := &e.fits[i]
		if f.quality == fitExact && e.mayFitByChance(&e.sizes[i], f.samples) {
			f.quality = fitGuessed
			e.sizes[i] = f.scaleLast(findLinear(e.monomials))
		}
		if f.quality != fitExact {
			if formula, isKnown := known.recall(f.samples, e.keepOwn(f.samples)); isKnown {
				e.sizes[i] = formula
				continue
			}
		}
		open = append(open, i)
	}
	shapes := fitStrided(lists.Map(open, func(i int) sizeFit { return e.fits[i] }), known.featureMaps)
	for k, i := range open {
		e.sizes[i] = e.fits[i].chooseFormula(e.sizes[i], shapes[k], e.monomials, known.padding)
		if !e.sizes[i].irregular.isGuessed() {
			known.learn(e.sizes[i], e.fits[i].samples)
		}
	}
	for i, f := range e.fits {
		if e.sizes[i].irregular.isGuessed() && f.quality != fitExact {
			e.replaceGuess(i, known)
		}
		e.sizes[i].uncertain = f.role == roleWorkspace
	}
	return nil
}

// replaceGuess gives an allocation whose samples follow no formula as a whole one that enough of them show, if any.
func (e *estimator) replaceGuess(i int, known *knownShapes) {
	if formula, agreeing, isFound := e.fitAgreeing(e.fits[i], known); isFound {
		e.sizes[i] = formula
		known.learn(formula, agreeing)
	} else if formula, isFound := e.fitAttention(e.fits[i].samples); isFound {
		e.sizes[i] = formula
	}
}

// chooseFormula returns one that gives all samples, or else the estimate with the samples. shape may be nil.
func (f sizeFit) chooseFormula(
	estimate polynomial, shape *strided, monomials []monomial, job jumps.Padding,
) polynomial {
	// Of formulas that fit equally well, fitFormula takes the steepest, which is too low for smaller inputs.
	top := estimate.leading()
	mayBeConstant := top.degree() > 0 && slices.Min(f.sizes) == slices.Max(f.sizes)
	isAmbiguous := mayBeConstant || (top.l > 0 && f.countLengths() == 1)
	switch {
	case f.quality == fitExact && !isAmbiguous:
		return estimate
	case f.quality == fitExact:
	case shape == nil:
		if rounded, isFound := f.fitRounded(monomials, job); isFound {
			return rounded
		}
	default:
		if padded, isFound := f.fitWithPadding(job); isFound {
			return padded
		}
	}
	estimate.irregular = newIrregular(f.samples)
	estimate.irregular.strided = shape
	return estimate
}

// fitRounded finds an exact formula in an input that the job or a kernel has rounded, or one that stops growing.
func (f sizeFit) fitRounded(monomials []monomial, job jumps.Padding) (polynomial, bool) {
	if padded, isFound := f.fitWithPadding(job); isFound {
		return padded, true
	}
	if padded, isFound := f.fitPadded(monomials); isFound {
		return padded, true
	}
	if limited, isFound := f.fitLimited(monomials); isFound {
		return limited, true
	}
	return f.fitKernelBuffer()
}

// keepWhole makes a variant of each run, with the sizes that the run had. An allocation counts as fixed if it
// comes before the runs first differ, or if all runs have equally many like it. The others are scalable.
func keepWhole(runs []specimen) (variants []*piece, err error) {
	type kind struct {
		size               int64
		loading, longLived bool
	}
	loading := len(runs[0].sizes)
	for _, r := range runs {
		loading = agree(runs[0].sizes[:loading], r.sizes)
	}
	kinds := make([][]kind, len(runs))
	var fixed map[kind]int
	for i, r := range runs {
		freed, err := findFrees(r.steps)
		if err != nil {
			return nil, err
		}
		for k, size := range r.sizes {
			kinds[i] = append(kinds[i], kind{size, k < loading, k >= loading && 2*(int(freed[k])-k) > len(freed)})
		}
		counts := countEqual(kinds[i])
		if i == 0 {
			fixed = counts
		}
		maps.DeleteFunc(fixed, func(k kind, n int) bool { return counts[k] != n })
	}
	for i, r := range runs {
		p := &piece{base: r.cell, own: []cell{r.cell}, steps: r.steps, streams: r.streams, places: r.places, sizeOf: make([]int32, len(r.steps))}
		known := map[kind]int32{}
		for step, k := range kinds[i] {
			if _, ok := known[k]; !ok && k.size > 0 {
				known[k] = int32(len(p.sizes))
				p.sizes = append(p.sizes, polynomial{terms: []term{{coef: big.NewRat(k.size, 1)}}, uncertain: fixed[k] == 0})
			}
			p.sizeOf[step] = known[k]
		}
		tensors, _ := listTensors(r.steps, r.sizes) // it fails only where findFrees does
		p.scalable = max(1, slices.Max(sumLive(tensors, func(i int) int64 {
			if p.sizes[p.sizeOf[tensors[i].from]].uncertain {
				return tensors[i].size
			}
			return 0
		})))
		variants = append(variants, p)
	}
	return variants, nil
}

func countEqual[T comparable](values []T) map[T]int {
	counts := map[T]int{}
	for _, v := range values {
		counts[v]++
	}
	return counts
}
