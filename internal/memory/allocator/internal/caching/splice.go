package caching

import (
	"errors"
	"fmt"
	"slices"
)

// ErrSplice is returned when a refused run cannot be placed in the program that
// it is said to be a run of: what it would have done next is not known.
var ErrSplice = errors.New("the run that ran out of memory does not match the start of the predicted run")

// CappedRun is what the trace of a run under a quota says of its program.
type CappedRun struct {
	// Program is what the run asked for. Where it went on after a refusal
	// (Caught), it is the program of a run that was refused from the start: what
	// it had allocated before and still held at its first allocation after the
	// last refusal, in order, and all that came behind. It has no recorded
	// addresses to check, but for those of the segments before the first one was
	// given back. Emptied caches are left out: under a quota they cannot be told
	// from the allocator's own. Those before a capture and those of private pools stay.
	Program *Program
	Caught  bool
	// Refused is whether the run ended in a refusal, of Wanted bytes as the
	// allocator rounded them. Program is then a beginning only: see Splice.
	Refused bool
	Wanted  int64

	attempts *[]attempt // a pointer, so that CappedRun stays comparable
}

// ReadCapped reads the trace of a run under a quota. It refuses what Compile
// does: a trace that lost its start.
func ReadCapped(events []Event) (CappedRun, error) {
	attempts := attemptsOf(events)
	c := CappedRun{attempts: &attempts}
	caught, end := -1, len(events) // the last refusal that was caught; the one that ended the run
	for i, e := range events {
		if e.Action == OOM {
			end = i
		} else if e.Action == Alloc && end < i {
			caught, end = end, len(events)
		}
	}
	c.Caught = caught >= 0
	if c.Refused = end < len(events); c.Refused {
		c.Wanted = events[end].Size
	}
	var own []Event
	for _, e := range events[:end] {
		if e.Action == SegmentFree || e.Action == SegmentMap {
			break
		}
		if e.Action == SegmentAlloc {
			own = append(own, e)
		}
	}
	own = append(own, asked(events[:end], caught)...)
	p, err := Compile(own)
	if err != nil {
		return CappedRun{}, fmt.Errorf("trace of a run under a quota: %w", err)
	}
	p.synthetic, p.addrs = true, nil
	c.Program = p
	return c, nil
}

// asked are the requests behind a refusal (-1: all), after those of before that
// still lived at the first allocation.
func asked(events []Event, refusal int) []Event {
	var out []Event
	from := 0
	if refusal >= 0 {
		from = refusal + 1 + slices.IndexFunc(events[refusal+1:], func(e Event) bool { return e.Action == Alloc })
		for _, i := range FindLive(events[:from]) {
			out = append(out, events[i])
		}
	}
	for i, e := range events[from:] {
		switch e.Action {
		case Alloc, FreeRequested, FreeCompleted:
			out = append(out, e)
		case SegmentFree, SegmentUnmap:
			if e.Pool != 0 || captureFollows(events[from+i+1:]) {
				out = append(out, e)
			}
		}
	}
	return out
}

// Change is how a run differs from the program that it is a run of.
type Change struct {
	// Extra is how many allocations the program lacks. ExtraBytes is what the run
	// held where it was refused beyond what the program holds there: of those
	// allocations, or of the program's own that it had not freed yet.
	Extra      int
	ExtraBytes int64
	// Reordered is whether the run allocates the same blocks in the same order
	// and frees some of them elsewhere.
	Reordered bool
}

// Compare says how a run that was not refused differs from a program. Of one that
// allocates other blocks, Extra says how many more they are, at least 1.
func (c CappedRun) Compare(p *Program) Change {
	a, b := allocations(c.Program), allocations(p)
	if !slices.Equal(a, b) {
		return Change{Extra: max(1, len(a)-len(b))}
	}
	return Change{Reordered: !sameSteps(c.Program, p, len(p.ops))}
}

// sameSteps is whether a run that allocates the same blocks as a program does up
// to an op frees them at the same places too. Emptied caches do not count.
func sameSteps(run, p *Program, end int) bool {
	a, _ := ShapeOf(run)
	b, _ := ShapeOf(p)
	empties := func(s Step) bool { return s.Kind.empties() }
	return slices.Equal(slices.DeleteFunc(a, empties), slices.DeleteFunc(b[:end], empties))
}

// request is one allocation of a program.
type request struct {
	size int64
	strm int32
}

func allocations(p *Program) []request {
	var out []request
	for i := range p.ops {
		if o := &p.ops[i]; o.kind == OpAlloc {
			out = append(out, request{o.size, o.strm})
		}
	}
	return out
}

// Splice is the program of a run that was refused under these settings: what it did, and then what
// the whole program does from there on. Blocks that the run held beyond those of
// the whole stay; where the run differs in the order of its frees alone, those
// blocks go after the next allocation. It fails (ErrSplice) where the run's
// requests cannot be laid over those of the whole.
func Splice(c CappedRun, whole *Program, set Settings) (*Program, Change, error) {
	if !c.Refused {
		return nil, Change{}, fmt.Errorf("%w: it did not run out of memory", ErrSplice)
	}
	j, extra, err := align(allocations(c.Program), allocations(whole))
	if err != nil {
		return nil, Change{}, err
	}
	return c.spliceAt(whole, &set, j, extra)
}

// SpliceApart is Splice for a run that also lacks parts of the whole, or has long ones of
// its own, as runs of compiled code do. Extra counts all allocations in these parts.
func SpliceApart(c CappedRun, whole *Program, set Settings) (*Program, Change, error) {
	p, change, err := Splice(c, whole, set)
	if err != nil && c.Refused {
		if j, differ, ok := alignApart(allocations(c.Program), allocations(whole)); ok && differ > 0 {
			return c.spliceAt(whole, &set, j, differ)
		}
	}
	return p, change, err
}

// spliceAt goes on with the j-th allocation of the whole.
func (c CappedRun) spliceAt(whole *Program, set *Settings, j, extra int) (*Program, Change, error) {
	prefix := c.Program
	cut := whole.nthAlloc(j)
	if cut == len(whole.ops) {
		return nil, Change{}, fmt.Errorf("%w: the predicted run ends before the failed allocation", ErrSplice)
	}
	if set.round(whole.ops[cut].size) != c.Wanted {
		return nil, Change{}, fmt.Errorf("%w: it failed to allocate %d bytes where %d were predicted", ErrSplice, c.Wanted, whole.ops[cut].size)
	}
	reordered := extra == 0 && !sameSteps(prefix, whole, cut)
	return prefix.join(whole, cut, Change{Extra: extra, Reordered: reordered})
}

// nthAlloc is the op of the n-th allocation, from 0; len(ops) without one.
func (p *Program) nthAlloc(n int) int {
	for i := range p.ops {
		if p.ops[i].kind == OpAlloc {
			if n == 0 {
				return i
			}
			n--
		}
	}
	return len(p.ops)
}

// liveAt are the allocations that live before an op, in order, and how many
// frees are outstanding.
func (p *Program) liveAt(end int) (live []*op, pending int) {
	at := make([]int, p.slots) // in live, by slot
	for i := range p.ops[:end] {
		o := &p.ops[i]
		switch o.kind {
		case OpAlloc:
			at[o.slot] = len(live)
			live = append(live, o)
		case OpFree, OpFreeDeferred:
			live[at[o.slot]] = nil // a compiled program frees what it holds
			if o.kind == OpFreeDeferred {
				pending++
			}
		case OpComplete:
			pending--
		}
	}
	return slices.DeleteFunc(live, func(o *op) bool { return o == nil }), pending
}

// join puts the rest of the whole, from op cut on, behind the prefix.
func (p *Program) join(whole *Program, cut int, change Change) (*Program, Change, error) {
	have, pendingHave := p.liveAt(len(p.ops))
	want, pendingWant := whole.liveAt(cut)
	if pendingHave+pendingWant > 0 {
		return nil, Change{}, fmt.Errorf("%w: frees were still pending when it failed", ErrSplice)
	}
	slot := make([]int32, whole.slots) // the joined program's, by the whole's
	for i := range slot {
		slot[i] = int32(p.slots + i)
	}
	var left []*op
	next := 0
	for _, h := range have {
		if next < len(want) && want[next].size == h.size && want[next].strm == h.strm {
			slot[want[next].slot] = h.slot
			next++
			continue
		}
		left = append(left, h)
	}
	left, err := pairUp(left, want[next:], slot)
	if err != nil {
		return nil, change, err
	}
	for _, h := range left {
		change.ExtraBytes += h.size
	}
	out := &Program{oomAt: -1, synthetic: true, streams: whole.streams, segments: p.segments, slots: p.slots + whole.slots}
	if len(p.streams) > len(whole.streams) {
		out.streams = p.streams
	}
	out.ops = slices.Clone(p.ops)
	for i, o := range whole.ops[cut:] {
		if o.kind == OpAlloc { // a number that may have stood for another block before
			slot[o.slot] = int32(p.slots) + o.slot
		}
		if !o.kind.empties() {
			o.slot = slot[o.slot]
		}
		out.ops = append(out.ops, o)
		if i == 0 && change.Extra == 0 {
			for _, l := range left {
				out.ops = append(out.ops, op{kind: OpFree, slot: l.slot, strm: l.strm})
			}
		}
	}
	for i := range out.ops {
		out.ops[i].event = int32(i)
	}
	out.repeated = findStretches(out.ops)
	return out, change, nil
}

// pairUp finds the blocks that two runs both hold and allocated in different order, notes
// them in slot, and returns the rest of have.
func pairUp(have, want []*op, slot []int32) ([]*op, error) {
	alike := map[request][]int{}
	for i, h := range have {
		key := request{h.size, h.strm}
		alike[key] = append(alike[key], i)
	}
	for _, w := range want {
		key := request{w.size, w.strm}
		found := alike[key]
		if len(found) == 0 {
			return nil, fmt.Errorf("%w: it lacks a predicted block of %d bytes", ErrSplice, w.size)
		}
		slot[w.slot] = have[found[0]].slot
		have[found[0]], alike[key] = nil, found[1:]
	}
	return slices.DeleteFunc(have, func(o *op) bool { return o == nil }), nil
}
