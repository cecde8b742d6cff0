package family

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// ErrNoSeries is returned for a program in which no size grows with the length:
// nothing tells its loading from its work.
var ErrNoSeries = errors.New("none of the job's allocations depends on the sequence length")

// Series replays a process that loads its model once and then works through inputs
// of several lengths. A recording shows one input, so its parts are told apart by
// their sizes:
//
//   - loading is all before the first allocation that depends on the length;
//   - a later block of constant size that is never freed is a workspace, which the
//     first input alone allocates;
//   - results are the blocks that depend on the length and are live after the last
//     allocation.
//
// A Series is not safe for concurrent use.
type Series struct {
	family       *Family
	batch, chunk int
	passes       PassCache
	sizes        map[cell][]int64
	scenarios    map[cell]scenario
	others       map[*Family]*Series
	saved        map[seriesStyle]*savedState
	savedBytes   int
	passed       map[seriesRun]seriesOutcome
}

// SeriesInput is one forward pass of a series.
type SeriesInput struct {
	SeqLen, Batch int
	// Family, if set, is another family of the same model that covers this input.
	Family *Family
}

// SeriesOptions say how a series is replayed.
type SeriesOptions struct {
	Settings Settings
	// Limit is the cap or what the driver can give, as Kind says; 0 is none.
	Kind  LimitKind
	Limit int64
	// Raise, if not 0, keeps the replay going where it would run out of memory: the
	// limit is raised in steps of so many bytes until the allocation is served.
	Raise  int64
	Layout Layout
	// KeepLast holds the results of each input until those of the next are there, as
	// `out = model(x)` in a loop does. Without it they are freed before the next.
	KeepLast bool
	// Keep holds the results of so many earlier inputs.
	Keep int
	// EmptyCache calls torch.cuda.empty_cache() after each input, once the results that
	// are not kept have been freed.
	EmptyCache bool
	// Stop, when set, is asked before each input; true ends the replay.
	Stop func() bool
}

// SeriesResult is what the replay of a series came to.
type SeriesResult struct {
	ReplayResult
	// Limit is the limit at the end: the given one, unless it was raised. Asked is the
	// most that it let through: every limit from there up to it gives the same replay,
	// garbage collection aside.
	Limit, Asked int64
}

// Series is the replay of inputs of any lengths at one batch and chunk size.
func (f *Family) Series(batch, chunk int) *Series {
	return &Series{family: f, batch: batch, chunk: chunk, sizes: map[cell][]int64{}, others: map[*Family]*Series{},
		scenarios: map[cell]scenario{}, saved: map[seriesStyle]*savedState{}, passed: map[seriesRun]seriesOutcome{}}
}

// Replay works through the lengths in their order. It fails with ErrOutOfDomain,
// ErrNoSeries, ErrUncapped and ErrStopped.
func (s *Series) Replay(lengths []int, o SeriesOptions) (SeriesResult, error) {
	inputs := make([]SeriesInput, len(lengths))
	for i, length := range lengths {
		inputs[i] = SeriesInput{SeqLen: length, Batch: s.batch}
	}
	return s.ReplayInputs(inputs, o)
}

// seriesOf returns the series that keeps the passes of a family; nil is its own.
func (s *Series) seriesOf(f *Family) *Series {
	if f == nil || f == s.family {
		return s
	}
	if s.others[f] == nil {
		s.others[f] = f.Series(s.batch, s.chunk)
	}
	return s.others[f]
}

// ReplayInputs is Replay for inputs whose batch sizes differ.
func (s *Series) ReplayInputs(inputs []SeriesInput, o SeriesOptions) (SeriesResult, error) {
	if o.KeepLast {
		o.Keep = max(o.Keep, 1)
	}
	variants := caching.EachTieRule(o.Settings)
	var worst SeriesResult
	// A limit that one rule raises must be tried again under the others.
	for i, passed := 0, 0; passed < len(variants) && !worst.OOM; i++ {
		o.Settings = variants[i%len(variants)]
		r, err := s.recallOrReplay(inputs, o)
		if err != nil {
			return SeriesResult{}, err
		}
		if r.Limit > o.Limit {
			o.Limit, passed = r.Limit, 0
		}
		if passed == 0 || r.OOM {
			worst = r
		}
		worst.Asked, worst.PeakReserved = max(worst.Asked, r.Asked), max(worst.PeakReserved, r.PeakReserved)
		worst.Retries = max(worst.Retries, r.Retries)
		passed++
	}
	return worst, nil
}

func (s *Series) replayUnderOneRule(inputs []SeriesInput, o SeriesOptions) (seriesOutcome, error) {
	if len(inputs) == 0 {
		return seriesOutcome{}, fmt.Errorf("%w: the list of lengths is empty", ErrOutOfDomain)
	}
	if o.Settings.ZeroFraction {
		return seriesOutcome{}, caching.ErrUncapped
	}
	var r *caching.Run
	var results [][]int32 // the blocks of each input that is kept, oldest first
	saved, done := s.findSaved(inputs, o)
	if done > 0 {
		results = slices.Clone(saved.results)
		r = &caching.Run{}
		r.CopyFrom(saved.run)
		r.SetLimit(o.Kind, o.Limit)
	}
	for i := done; i < len(inputs); i++ {
		in := inputs[i]
		if o.Stop != nil && o.Stop() {
			return seriesOutcome{}, caching.ErrStopped
		}
		p, sizes, err := s.seriesOf(in.Family).pass(cell{in.SeqLen, in.Batch, s.chunk}, i == 0)
		if err != nil {
			return seriesOutcome{}, err
		}
		if i == 0 {
			r = caching.NewRun(p, o.Settings, o.Layout)
			r.SetLimit(o.Kind, o.Limit)
		}
		r.Begin(p, sizes)
		passed := r.Execute()
		for !passed && o.raiseLimit(r.Outcome()) {
			r.SetLimit(o.Kind, o.Limit)
			saved = nil // no single limit leads to this state
			passed = r.Execute()
		}
		if !passed {
			break
		}
		results = append(results, r.Results())
		if len(results) > o.Keep {
			r.Free(results[0])
			results = results[1:]
		}
		if o.EmptyCache {
			r.EmptyCache()
		}
		if saved != nil && i < maxSavedInputs {
			saved = s.save(saved, in, r, results)
		}
	}
	result := SeriesResult{ReplayResult: r.Outcome(), Limit: o.Limit, Asked: r.Limits().Lowest()}
	return seriesOutcome{result, r.Limits()}, nil
}

// raiseLimit raises o.Limit after a refused allocation, and reports whether the options allow that.
func (o *SeriesOptions) raiseLimit(refused ReplayResult) bool {
	if o.Raise <= 0 || o.Limit <= 0 || refused.OOMs >= caching.DefaultMaxReplays {
		return false
	}
	o.Limit += o.Raise
	if !o.Settings.Expandable { // else a part of what was tried may be mapped already
		o.Limit += max(0, refused.Reserved+refused.Tried-o.Limit+o.Raise-1) / o.Raise * o.Raise
	}
	return true
}

type passKey struct {
	chunks, batch int
	outline       string // in their place, for a generated family
	variant       *piece
	first         bool
	whole         bool // a whole run, and no part of a series
}

// PassCache keeps the operations that runs of different lengths share. The zero value is
// ready and safe for concurrent use.
type PassCache struct{ passes cache.Cache[passKey, *pass] }

// maxPassOps bounds a PassCache, at 24 bytes an op.
const maxPassOps = 4 << 20

// maxPasses bounds a PassCache whose passes are very short.
const maxPasses = 1 << 13

func (c *PassCache) load(key passKey, build func() (*pass, error)) (*pass, error) {
	return c.passes.Load(key, cache.Limit{Values: maxPasses, Weight: maxPassOps}, func() (*pass, int, error) {
		p, err := build()
		if err != nil {
			return nil, 0, err
		}
		return p, p.Capacity(), nil
	})
}

// pass returns the pass of an input, and the input's sizes.
func (s *Series) pass(c cell, first bool) (*pass, []int64, error) {
	if s.family.generate != nil {
		return s.generatePass(c, first)
	}
	if s.family.sides.covers(c) || len(s.family.listOwned(c)) > 0 {
		return s.variantPass(c, first)
	}
	of, err := s.family.piece(c)
	if err != nil {
		return nil, nil, err
	}
	if s.sizes[c] == nil {
		if s.sizes[c], err = of.sizesAt(c); err != nil {
			return nil, nil, err
		}
	}
	p, err := s.passes.load(passKey{chunks: c.chunks(), batch: c.batch, first: first}, func() (*pass, error) { return of.pass(c, first) })
	return p, s.sizes[c], err
}

func (p *piece) pass(c cell, first bool) (*pass, error) {
	sizes, err := p.sizesAt(c)
	if err != nil {
		return nil, err
	}
	whole, err := p.assemble(c, markVarying(sizes, p.varies(c)))
	if err != nil {
		return nil, err
	}
	return cutPass(caching.Unshared(whole), first)
}

// markVarying returns the sizes of a pass: each one that varies is replaced by the complement of its index.
func markVarying(sizes []int64, varies []bool) []int64 {
	marked := slices.Clone(sizes)
	for i := range varies {
		if varies[i] {
			marked[i] = ^int64(i)
		}
	}
	return marked
}

// cutPass is caching.CutPass, with ErrNoSeries for a program that cannot be cut.
func cutPass(whole *Program, first bool) (*pass, error) {
	p, ok := caching.CutPass(whole, first)
	if !ok {
		return nil, ErrNoSeries
	}
	return p, nil
}

// varies is, by size, whether it depends on the length. A polynomial of degree 3
// that has one value at four lengths is constant.
func (p *piece) varies(c cell) []bool {
	out := make([]bool, len(p.sizes))
	for i := range p.sizes {
		here, _ := p.sizes[i].at(c)
		for _, further := range []int{1, 2, 3, c.chunk} {
			there, err := p.sizes[i].at(cell{c.seqLen + further, c.batch, c.chunk})
			out[i] = out[i] || err != nil || there != here
		}
	}
	return out
}
