package allocator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/cache"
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
		saved: map[seriesStyle]*savedState{}, passed: map[seriesRun]seriesOutcome{}}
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
	variants := o.Settings.variants()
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
		return seriesOutcome{}, ErrUncapped
	}
	var r *replay
	var results [][]int32 // the blocks of each input that is kept, oldest first
	saved, done := s.findSaved(inputs, o)
	if done > 0 {
		r, results = &replay{}, slices.Clone(saved.results)
		r.copyFrom(saved.run)
		r.a.setLimit(o.Kind.of(o.Limit))
	}
	for i := done; i < len(inputs); i++ {
		in := inputs[i]
		if o.Stop != nil && o.Stop() {
			return seriesOutcome{}, ErrStopped
		}
		p, sizes, err := s.seriesOf(in.Family).pass(cell{in.SeqLen, in.Batch, s.chunk}, i == 0)
		if err != nil {
			return seriesOutcome{}, err
		}
		if i == 0 {
			r = p.start(o.Settings, ReplayOptions{Limit: o.Kind.of(o.Limit), Layout: o.Layout})
		}
		r.p, r.sizes, r.at, r.flushes = &p.Program, sizes, 0, nil
		r.live = slices.Grow(r.live[:0], p.slots)[:p.slots]
		for r.run(len(p.ops)); r.oomAt >= 0 && o.Raise > 0 && o.Limit > 0 && r.a.stats.OOMs < maxReplays; r.run(len(p.ops)) {
			o.Limit += o.Raise
			if !o.Settings.Expandable { // else a part of what was tried may be mapped already
				o.Limit += max(0, r.a.stats.Reserved+r.a.tried-o.Limit+o.Raise-1) / o.Raise * o.Raise
			}
			r.a.setLimit(o.Kind.of(o.Limit))
			r.oomAt, saved = -1, nil // no single limit leads to this state
		}
		if r.oomAt >= 0 {
			break
		}
		blocks := make([]int32, len(p.results))
		for k, slot := range p.results {
			blocks[k] = r.live[slot]
		}
		if results = append(results, blocks); len(results) > o.Keep {
			for _, id := range results[0] {
				r.a.free(id)
			}
			results = results[1:]
		}
		if o.EmptyCache {
			r.a.flush()
		}
		if saved != nil && i < maxSavedInputs {
			saved = s.save(saved, in, r, results)
		}
	}
	return seriesOutcome{SeriesResult{ReplayResult: r.result(), Limit: o.Limit, Asked: r.a.gate.passed}, r.a.gate}, nil
}

// pass is what one input of a series does. All lengths of as many chunks share it: where a
// size depends on the length, the op has the complement of the size's number.
type pass struct {
	Program
	results []int32 // slots
}

type passKey struct {
	chunks, batch int
	outline       string // in their place, for a generated family
	first         bool
	whole         bool // a whole run, and no part of a series
}

// PassCache keeps the operations that runs of different lengths share. The zero value is
// ready and safe for concurrent use.
type PassCache struct{ passes cache.Cache[passKey, *pass] }

// maxPassOps bounds a PassCache, at 24 bytes an op.
const maxPassOps = 4 << 20

func (c *PassCache) load(key passKey, build func() (*pass, error)) (*pass, error) {
	return c.passes.Load(key, cache.Limit{Values: maxPassOps / leastLength, Weight: maxPassOps}, func() (*pass, int, error) {
		p, err := build()
		if err != nil {
			return nil, 0, err
		}
		return p, cap(p.ops), nil
	})
}

// pass returns the pass of an input, and the input's sizes.
func (s *Series) pass(c cell, first bool) (*pass, []int64, error) {
	if s.family.generate != nil {
		return s.generatePass(c, first)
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
	whole, err := p.extend(c)
	if err != nil {
		return nil, err
	}
	varies := p.varies(c)
	for i, k := range unroll(p.sites, len(p.steps), c.chunks()-p.base.chunks()) {
		if whole.ops[i].kind == opAlloc && varies[p.sizeOf[k]] {
			whole.ops[i].size = ^int64(p.sizeOf[k])
		}
	}
	return cutPass(whole, first)
}

// cutPass cuts a program so that it never frees the results and, unless it is the first,
// neither loads nor allocates workspaces.
func cutPass(whole *Program, first bool) (*pass, error) {
	loaded, last := slices.IndexFunc(whole.ops, func(o op) bool { return o.size < 0 }), len(whole.ops)-1
	if loaded < 0 {
		return nil, ErrNoSeries
	}
	for whole.ops[last].kind != opAlloc {
		last--
	}
	out := &pass{Program: Program{oomAt: -1, synthetic: true, streams: whole.streams, segments: whole.segments, slots: whole.slots, ops: make([]op, 0, len(whole.ops))}}
	ends := freedAt(whole)
	keepFree, pending := make([]bool, whole.slots), make([]bool, whole.slots)
	for i, o := range whole.ops {
		keep := first || i >= loaded
		switch o.kind {
		case opAlloc:
			keep = keep && (first || o.size < 0 || int(ends[i]) < len(whole.ops))
			result := o.size < 0 && int(ends[i]) > last
			if keepFree[o.slot] = keep && !result; result {
				out.results = append(out.results, o.slot)
			}
		case opFree, opFreeDeferred, opComplete:
			keep = keepFree[o.slot]
			pending[o.slot] = keep && o.kind == opFreeDeferred
		}
		if keep {
			out.ops = append(out.ops, o)
		}
	}
	for slot, waits := range pending { // the job waits for the card before it reads a result
		if waits {
			out.ops = append(out.ops, op{kind: opComplete, slot: int32(slot)})
		}
	}
	out.repeated = findStretches(out.ops)
	return out, nil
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

// freedAt is, by allocation, the op that frees it; the number of ops where none does.
func freedAt(p *Program) []int32 {
	out, by := make([]int32, len(p.ops)), make([]int, p.slots)
	for i, o := range p.ops {
		switch o.kind {
		case opAlloc:
			by[o.slot], out[i] = i, int32(len(p.ops))
		case opFree, opFreeDeferred:
			out[by[o.slot]] = int32(i)
		}
	}
	return out
}
