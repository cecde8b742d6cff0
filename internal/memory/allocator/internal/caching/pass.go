package caching

import "slices"

// Pass is what a process does for one of its inputs. Inputs of different lengths can share it: where a size depends
// on the input, the op has the complement of the size's index.
type Pass struct {
	Program
	results []int32 // slots
}

// Capacity returns how many ops the pass holds memory for.
func (p *Pass) Capacity() int { return cap(p.ops) }

// CutPass cuts a program so that it never frees the results and, unless it is the first,
// neither loads nor allocates workspaces. It returns false if no size depends on the input.
func CutPass(whole *Program, first bool) (*Pass, bool) {
	loaded, last := slices.IndexFunc(whole.ops, func(o op) bool { return o.size < 0 }), len(whole.ops)-1
	if loaded < 0 {
		return nil, false
	}
	for whole.ops[last].kind != OpAlloc {
		last--
	}
	out := &Pass{Program: NewBuilder(whole.streams, whole.segments, len(whole.ops)).p}
	out.slots = whole.slots
	ends := FreedAt(whole)
	keepFree, pending := make([]bool, whole.slots), make([]bool, whole.slots)
	for i, o := range whole.ops {
		keep := first || i >= loaded
		switch o.kind {
		case OpAlloc:
			keep = keep && (first || o.size < 0 || int(ends[i]) < len(whole.ops))
			result := o.size < 0 && int(ends[i]) > last
			staysLoaded := i < loaded && int(ends[i]) > last
			keepFree[o.slot] = keep && !result && !staysLoaded
			if result {
				out.results = append(out.results, o.slot)
			}
		case OpFree, OpFreeDeferred, OpComplete:
			keep = keepFree[o.slot]
			pending[o.slot] = keep && o.kind == OpFreeDeferred
		}
		if keep {
			out.ops = append(out.ops, o)
		}
	}
	for slot, waits := range pending { // the job waits for the card before it reads a result
		if waits {
			out.ops = append(out.ops, op{kind: OpComplete, slot: int32(slot)})
		}
	}
	out.repeated = findStretches(out.ops)
	return out, true
}

// Run is a replay that takes one pass after another through the same allocator. It can be copied between passes,
// and can go on under a higher limit after a refusal. The zero value is ready for CopyFrom.
type Run struct {
	replay replay
	pass   *Pass
}

// NewRun returns an empty allocator with the lanes and places of the first pass. It executes nothing.
func NewRun(first *Pass, s Settings, layout Layout) *Run {
	return &Run{replay: *first.start(s, ReplayOptions{Layout: s.cheapestLike(layout)})}
}

// SetLimit sets the limit for all that follows; 0 is none.
func (r *Run) SetLimit(kind LimitKind, bytes int64) { r.replay.a.setLimit(kind.of(bytes)) }

// Begin makes p the current pass, with the sizes of one input.
func (r *Run) Begin(p *Pass, sizes []int64) {
	r.pass = p
	r.replay.p = &p.Program
	r.replay.sizes = sizes
	r.replay.at = 0
	r.replay.flushes = nil
	r.replay.live = slices.Grow(r.replay.live[:0], p.slots)[:p.slots]
}

// Execute runs the rest of the current pass. It returns false at a refused allocation, which the next call tries again.
func (r *Run) Execute() bool {
	r.replay.oomAt = -1
	r.replay.run(len(r.pass.ops))
	return r.replay.oomAt < 0
}

// Results returns the blocks that the current pass has left as its results.
func (r *Run) Results() []int32 {
	blocks := make([]int32, len(r.pass.results))
	for k, slot := range r.pass.results {
		blocks[k] = r.replay.live[slot]
	}
	return blocks
}

// Free frees blocks that Results returned.
func (r *Run) Free(blocks []int32) {
	for _, id := range blocks {
		r.replay.a.free(id)
	}
}

// EmptyCache does what torch.cuda.empty_cache does.
func (r *Run) EmptyCache() { r.replay.a.flush() }

// Outcome returns what the run has come to so far.
func (r *Run) Outcome() ReplayResult { return r.replay.result() }

// Limits returns the limits under which the run would have gone the same way so far.
func (r *Run) Limits() LimitRange { return LimitRange{r.replay.a.gate} }

// CopyFrom gives r the state of src, which must be between two passes. A pass is large, so r does not keep it.
func (r *Run) CopyFrom(src *Run) {
	r.replay.copyFrom(&src.replay)
	r.replay.p = nil
	r.pass = nil
}

// Bytes returns about what a copy of r takes.
func (r *Run) Bytes() int { return r.replay.bytes() }

// LimitRange holds the limits that pass and refuse the same requests. It leaves garbage collection aside.
type LimitRange struct{ gate gate }

// Lowest returns the most that the limit has let through.
func (l LimitRange) Lowest() int64 { return l.gate.passed }

// Contains reports whether a limit is in the range.
func (l LimitRange) Contains(limit int64) bool { return l.gate.decidesAlike(limit) }
