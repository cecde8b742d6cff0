package caching

import (
	"cmp"
	"maps"
	"slices"
)

// A convolution asks for a workspace and frees it before anything else happens. Where it is
// refused, PyTorch catches the error, tries cuDNN's next plan, and keeps the first that
// runs for later calls (Conv_v8.cpp: try_plans). A recording shows the first plan only;
// runs under a quota show the others.

// fallbacks say what is asked for in place of a refused workspace, by its rounded size:
// always less, or essential. One that is not listed gives way to a plan without any.
type fallbacks map[int64]int64

// essential is the fallback of a request that a run could not do without.
const essential = -1

// attempt is a request of a run, and what came of it.
type attempt struct {
	size    int64
	refused bool
	brief   bool // freed before anything else was allocated or freed
}

func attemptsOf(events []Event) []attempt {
	var out []attempt
	for i, e := range events {
		if e.Action == Alloc || e.Action == OOM {
			brief := e.Action == Alloc && i+1 < len(events) && events[i+1].Action == FreeRequested && events[i+1].Addr == e.Addr
			out = append(out, attempt{e.Size, e.Action == OOM, brief})
		}
	}
	return out
}

// brief is whether op i allocates a block that the next op frees.
func (p *Program) brief(i int) bool {
	if p.ops[i].kind != OpAlloc || i+1 >= len(p.ops) {
		return false
	}
	return p.ops[i+1].kind == OpFree && p.ops[i+1].slot == p.ops[i].slot
}

// LargestWorkspace returns the bytes of the largest block that is freed before anything else happens, or 0.
func (p *Program) LargestWorkspace() (largest int64) {
	for i := range p.ops {
		if p.brief(i) {
			largest = max(largest, p.sizeOf(&p.ops[i]))
		}
	}
	return largest
}

// Adaptive is the program of a workload that takes smaller workspaces where memory is
// short, for replays under these settings. It is learned from runs under a quota, the newest
// last. False says that none of them went on after a refused workspace, or that one differs
// from p in more than its workspaces.
//
// One caught refusal is taken to speak for every workspace of the large pool, until a run shows
// otherwise. So the boundary of this program may be too low: it says where to probe.
func (p *Program) Adaptive(set Settings, runs ...CappedRun) (*Program, bool) {
	known, caught := fallbacks{}, false
	for _, run := range runs {
		var attempts []attempt
		if run.attempts != nil {
			attempts = *run.attempts
		}
		if !known.learn(p, &set, attempts) {
			return nil, false
		}
		caught = caught || run.Caught
	}
	if !caught {
		return nil, false
	}
	return p.withWorkspaces(known, func(size int64) bool {
		_, listed := known[set.round(size)]
		return listed || size > SmallSize
	}), true
}

// WithOptionalWorkspaces returns the program of a workload that does without certain workspaces once they have
// been refused. They are the blocks that are freed at once, and whose size isOptional accepts.
func (p *Program) WithOptionalWorkspaces(isOptional func(size int64) bool) *Program {
	return p.withWorkspaces(fallbacks{}, isOptional)
}

// withWorkspaces makes one op of each optional workspace's allocation and free.
func (p *Program) withWorkspaces(known fallbacks, isOptional func(size int64) bool) *Program {
	out := &Program{slots: p.slots, streams: p.streams, segments: p.segments, ranges: p.ranges, oomAt: -1, synthetic: true, fallbacks: known}
	for i := 0; i < len(p.ops); i++ {
		o := p.ops[i]
		if p.brief(i) && isOptional(o.size) {
			o.kind = OpWorkspace
			i++
		}
		out.ops = append(out.ops, o)
	}
	out.repeated = findStretches(out.ops)
	return out
}

// learn lays the attempts of a run over its program and notes what took the place of
// refused workspaces; false where anything else differs.
func (f fallbacks) learn(p *Program, set *Settings, run []attempt) bool {
	ended := len(run) > 0 && run[len(run)-1].refused
	for i := range p.ops {
		switch o := &p.ops[i]; {
		case o.kind != OpAlloc:
		case len(run) == 0:
			return ended
		case p.brief(i):
			run = f.workspace(set, run, o.size, p.requestAfter(i))
		case set.round(run[0].size) != set.round(o.size), run[0].refused && len(run) > 1:
			return false
		default:
			run = run[1:]
		}
	}
	return len(run) == 0
}

// requestAfter is the size of the next allocation behind op i; 0 without one.
func (p *Program) requestAfter(i int) int64 {
	if k := slices.IndexFunc(p.ops[i+1:], func(o op) bool { return o.kind == OpAlloc }); k >= 0 {
		return p.ops[i+1+k].size
	}
	return 0
}

// workspace takes the attempts at one workspace off a run. size is what the program asks
// for there, next what it asks for after it.
func (f fallbacks) workspace(set *Settings, run []attempt, size, next int64) []attempt {
	least := int64(0) // of the sizes that were refused
	step := func(to int64) {
		if least > to {
			f[least] = to
		}
		least = min(cmp.Or(least, to), to)
	}
	for ; len(run) > 0; run = run[1:] {
		a, asked := run[0], set.round(run[0].size)
		own := least == 0 && asked == set.round(size) || asked != set.round(next)
		switch {
		case a.refused && (own || len(run) > 1):
			step(asked)
		case a.brief && own:
			step(asked)
			return run[1:]
		default: // the program's next request
			step(0)
			return run
		}
	}
	step(essential)
	return nil
}

// plans are the workspaces that a replay has fallen back to, by the recorded size.
// Checkpoints share them, so a change makes a copy.
type plans map[int64]int64

// request is what an op asks for at this point of the replay.
func (r *replay) request(o *op) int64 {
	if size, fell := r.plans[o.size]; fell && o.kind == OpWorkspace {
		return size
	}
	return r.p.sizeOf(o)
}

// workspace executes an opWorkspace; false where the run cannot do without it.
func (r *replay) workspace(o *op) bool {
	for size := r.request(o); size > 0; {
		if id := r.a.malloc(size, o.strm); id != none {
			r.a.free(id)
			break
		}
		next := r.p.fallbacks[r.a.set.round(size)]
		if next == essential || next >= size { // the second under another rounding than it was learned with
			return false
		}
		size = next
		r.a.meter.spend(opSteps * len(r.plans))
		changed := plans{}
		maps.Copy(changed, r.plans)
		changed[o.size], r.plans = size, changed
	}
	return true
}
