package caching

import (
	"slices"
	"sort"
)

// Caught says how a workload goes on that catches a refusal: it gives back what
// it allocated since event From of its program, empties the cache and begins
// again there, as program Then does. Up to From both programs do the same.
type Caught struct {
	From int
	Then *Program
}

// CaughtResult is what a replay with a caught refusal came to. The embedded
// result counts both attempts; its OOMAt is an event of Then. Refused is the
// event of the program at which the first attempt was refused, -1 when it was
// not; such a run is an ordinary one.
type CaughtResult struct {
	ReplayResult
	Refused int
}

// ReplayCaught is Replay of a workload that catches one refusal. Observe sees
// both attempts and the refusal between them. A refusal before event From, and
// a second one, end the run.
func (p *Program) ReplayCaught(s Settings, o ReplayOptions, c Caught) CaughtResult {
	r := p.start(s, o)
	r.run(len(p.ops))
	if r.oomAt < 0 || r.oomAt < c.From {
		return CaughtResult{ReplayResult: r.result(), Refused: -1}
	}
	refused := r.oomAt
	r.unwind(c.From)
	r.a.flush()
	r.p, r.oomAt = c.Then, -1
	r.live = append(r.live, make([]int32, max(0, c.Then.slots-len(r.live)))...)
	r.at = sort.Search(len(r.p.ops), func(i int) bool { return int(r.p.ops[i].event) >= c.From })
	r.execute(len(c.Then.ops))
	return CaughtResult{ReplayResult: r.result(), Refused: refused}
}

// unwind gives back what was allocated since an event, the newest first, as
// frames on a stack would.
func (r *replay) unwind(from int) {
	held, _ := r.p.liveAt(r.at)
	for _, o := range slices.Backward(held) {
		if int(o.event) >= from {
			r.a.free(r.live[o.slot])
			r.live[o.slot] = none
		}
	}
}
