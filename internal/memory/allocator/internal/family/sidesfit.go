package family

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// WithJumps takes the result of WithRecordings, and the same recordings. If the job's memory jumps between them, it
// returns a family with a model for each side, and with exact sizes for a padded length. A size that may be on several
// sides gets the scenarios of them all. Either way it finds the Foresight. The only error is ErrStopped; stop may be
// nil.
func (f *Family) WithJumps(recordings []Recording, stop func() bool) (*Family, error) {
	out, err := f.withJumps(recordings, stop)
	switch {
	case stop != nil && stop():
		return nil, caching.ErrStopped
	case err != nil:
		return f, nil //nolint:nilerr // f covers the jumps too, only less closely
	}
	return out, nil
}

// WithNoise returns the family of a job whose runs of one size differ by up to so many bytes. WithJumps then takes no
// such difference for a jump.
func (f *Family) WithNoise(bytes int64) *Family {
	out := *f
	out.noise = bytes
	return &out
}

func (f *Family) withJumps(recordings []Recording, stop func() bool) (*Family, error) {
	hasChunks := slices.ContainsFunc(recordings, func(r Recording) bool { return r.Chunk > 0 })
	if hasChunks || len(recordings) > maxRecordings {
		return f, nil
	}
	groups, err := groupByChunk(recordings)
	if err != nil {
		return nil, err
	}
	runs := groups[0]
	slices.SortStableFunc(runs, compareWork)
	runs = slices.CompactFunc(runs, func(a, b specimen) bool { return a.cell == b.cell })
	comparison, err := newComparison(runs, stop)
	if err != nil {
		return nil, err
	}
	for i := range comparison.peaks {
		comparison.peaks[i].Noise = f.noise
	}
	out := *f
	rough := findRoughSlack(runs)
	out.sides = comparison.findJumps(f, hasLoop(runs), rough)
	if out.sides != nil {
		if err := out.fitSides(runs, comparison, stop); err != nil {
			return nil, err
		}
	}
	out.foresight = out.findForesight(runs, rough, stop)
	return &out, nil
}

// fitSides gives each side its model.
func (f *Family) fitSides(runs []specimen, c *comparison, stop func() bool) error {
	f.sides.fixed = findFixedTensors(runs)
	steps := f.countSteps()
	for _, sizes := range f.sides.Sides {
		model, err := f.fitSide(sizes, c, stop)
		if err != nil {
			return err
		}
		steps += model.countSteps()
		f.sides.models = append(f.sides.models, model)
	}
	if steps > maxVariantSteps {
		return caching.ErrTooMuchWork
	}
	return nil
}

// findJumps returns sides without models, or nil if the job has no jumps. It tries the simplest explanation first.
// whole is the model of all runs together.
func (c *comparison) findJumps(whole *Family, hasLoop bool, rough slack) *sides {
	sizes := c.listSizes()
	hasOneLength := !slices.ContainsFunc(sizes, func(s jumps.Size) bool { return s.SeqLen != sizes[0].SeqLen })
	if hasOneLength || jumps.IsSmooth(c.peaks, jumps.Padding{}) {
		return nil
	}
	c.padding = c.findPadding()
	found := &sides{Map: jumps.Map{Sides: [][]jumps.Size{sizes}, Padding: c.padding}}
	if !jumps.IsSmooth(c.peaks, c.padding) && !c.explains(sizes, 1) && !whole.leavesNoJump(c.peaks, halfOfJump) {
		switch steps, areHigh := jumps.FindSteps(c.peaks); {
		case areHigh:
			found.Padding = steps
		case steps.IsZero():
			job := jumps.Job{Runs: c.peaks, Padding: c.padding, Unexplained: c.findUnexplained, HasLoop: hasLoop}
			found.Sides = jumps.Split(job)
		}
	}
	if found.Count() > 1 {
		found.Sides = whole.simplifySides(found.Sides, c.peaks, rough)
	}
	if found.Count() == 0 && found.Padding.IsZero() {
		return nil
	}
	return found
}

// fitSide returns the model of one side. It reaches over the whole span if its recordings show how all large tensors
// grow, and otherwise only as far as they do.
func (f *Family) fitSide(sizes []jumps.Size, c *comparison, stop func() bool) (*Family, error) {
	var runs []specimen
	for _, size := range sizes {
		runs = append(runs, c.runs[size].specimen)
	}
	slices.SortStableFunc(runs, compareWork)
	cells, _ := listCells(runs) // WithRecordings has checked them
	box := spanOf(cells)
	model := &Family{ties: f.ties}
	var err error
	if _, unfit := chooseMonomials(cells); unfit != nil {
		model.variants, err = keepWhole(runs)
		setDomains(model.variants, box)
		return model, err
	}
	model.epochs, err = fitEpochs(runs, c.padding, SweepOptions{Settings: Settings{Ties: f.ties}, Stop: stop})
	if model.epochs != nil || err != nil {
		return model, err
	}
	model.variants, err = fitVariants(runs, cells, c.padding, stop)
	for _, v := range model.variants {
		v.borrowFormulas(f.variants)
	}
	whole := f.sides.domain()
	if showsGrowth(box, whole, f.sides.Padding) && !hasLoop(runs) && c.explains(sizes, 0.5) {
		whole.recorded = cells
		box = whole
	}
	setDomains(model.variants, box)
	return model, err
}

// borrowFormulas replaces the guesses of a side's variant by what the recordings of all sides have shown.
func (p *piece) borrowFormulas(ofWholeJob []*piece) {
	at := slices.IndexFunc(ofWholeJob, func(v *piece) bool {
		return v.scalable == 0 && slices.Contains(v.own, p.base) && slices.Equal(v.steps, p.steps)
	})
	if at < 0 {
		return
	}
	whole := ofWholeJob[at]
	for k, s := range p.steps {
		if s.Kind != caching.OpAlloc {
			continue
		}
		size := &p.sizes[p.sizeOf[k]]
		lent := &whole.sizes[whole.sizeOf[k]]
		if size.irregular.isGuessed() && !lent.irregular.isGuessed() && p.keepOwn(size.irregular.samples).follow(lent) {
			*size = *lent
		}
	}
}

// showsGrowth reports whether a side has enough lengths, and whether it varies in all that the job's recordings do.
func showsGrowth(side, job Domain, padding jumps.Padding) bool {
	variesLength := padding.Apply(side.SeqLenFrom) < padding.Apply(side.SeqLenTo)
	variesBatch := side.BatchFrom < side.BatchTo || job.BatchFrom == job.BatchTo
	lengths := lists.Distinct(side.recorded, func(c cell) int { return c.seqLen })
	return len(lengths) >= jumps.FewestLengths && variesLength && variesBatch
}

// listRecordedPieces returns those that reproduce the recordings.
func (f *Family) listRecordedPieces() []*piece {
	if f.epochs != nil {
		return f.epochs.pieces
	}
	return f.variants
}

func (f *Family) countSteps() (steps int) {
	for _, p := range slices.Concat(f.pieces, f.listRecordedPieces()) {
		steps += len(p.steps)
	}
	return steps
}

func findFixedTensors(runs []specimen) fixedTensors {
	allocationsOf := func(r specimen) []int64 {
		return slices.DeleteFunc(slices.Clone(r.sizes), func(size int64) bool { return size == 0 })
	}
	loading := allocationsOf(runs[0])
	fixed := countEqual(loading)
	for _, r := range runs[1:] {
		sizes := allocationsOf(r)
		loading = loading[:agree(loading, sizes)]
		counts := countEqual(sizes)
		maps.DeleteFunc(fixed, func(size int64, count int) bool { return counts[size] != count })
	}
	return fixedTensors{Loading: len(loading), Sizes: slices.Sorted(maps.Keys(fixed))}
}
