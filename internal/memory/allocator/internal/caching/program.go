package caching

import "fmt"

// OpKind is one step of a compiled trace.
type OpKind uint8

const (
	OpAlloc OpKind = iota
	OpFree
	OpFreeDeferred
	OpComplete
	OpFlush
	OpRelease   // of the unused segments of a private lane
	OpWorkspace // opAlloc and opFree of a block that may be refused; see Adaptive
)

// empties is whether the step gives cached memory back and concerns no block.
func (k OpKind) empties() bool { return k == OpFlush || k == OpRelease }

// op is one step: slot numbers name live blocks, so that a replay needs no map
// of addresses. event is the step's index in the trace.
type op struct {
	size  int64
	slot  int32
	event int32
	strm  int32
	kind  OpKind
}

// Program is a trace compiled for replay: the program's own allocations and
// frees, and the recorded outcomes that the self-check compares with. It is
// immutable and safe for concurrent replays.
type Program struct {
	ops []op
	// sizes, if set, holds the sizes of ops that are shared with other programs; see sizeOf.
	sizes   []int64
	slots   int
	streams []Lane // by number
	// addrs are the recorded addresses of allocations, in the order of opAlloc.
	addrs    []uint64
	segments []recorded // segment_alloc and segment_map, in order
	ranges   bool       // the segments are mapped pages of expandable ranges
	oomAt    int        // event of the first recorded oom, -1 without
	repeated []stretch
	// synthetic is a program that no recording shows: there is nothing to check
	// it with.
	synthetic bool
	fallbacks fallbacks // nil without opWorkspace
}

// sizeOf returns the bytes that an op asks for. A negative size is the complement of an index into p.sizes.
func (p *Program) sizeOf(o *op) int64 {
	if o.size < 0 {
		return p.sizes[^o.size]
	}
	return o.size
}

// Events is how many allocations and frees a full replay executes.
func (p *Program) Events() int {
	n := 0
	for i := range p.ops {
		if k := p.ops[i].kind; k == OpAlloc || k == OpFree || k == OpFreeDeferred {
			n++
		}
	}
	return n
}

// Compile checks a trace and turns it into a program. It refuses a trace whose
// recording began late (a free of an unknown address) and one that allocates an
// address twice. A trace that ends in an out-of-memory compiles up to there. The
// recording is taken to have run without a limit: released segments then mean
// that the program emptied the cache, and replay does so too.
func Compile(events []Event) (*Program, error) {
	if len(events) > 1<<30 {
		return nil, fmt.Errorf("the trace has %d events, more than the limit of 2^30", len(events))
	}
	c := &compiler{p: &Program{oomAt: -1}, live: map[uint64]int32{}, deferred: map[uint64]int32{},
		streams: map[Lane]int32{}}
	// Most allocations have three events, which become two ops.
	c.p.ops, c.p.addrs = make([]op, 0, len(events)/3*2+16), make([]uint64, 0, len(events)/3+16)
	for i := 0; i < len(events); i++ {
		skip, err := c.step(events, i)
		if err != nil {
			return nil, fmt.Errorf("event %d is invalid (%s of %#x, %d bytes): %w", i, events[i].Action, events[i].Addr, events[i].Size, err)
		}
		if c.p.oomAt >= 0 {
			break
		}
		i += skip
	}
	c.p.slots = c.slots.n
	c.p.repeated = findStretches(c.p.ops)
	noteAgain(c.p.segments)
	if !c.p.ranges {
		if err := noteHidden(c.p.segments, hiddenWork); err != nil {
			return nil, err
		}
	}
	return c.p, nil
}

type compiler struct {
	p        *Program
	live     map[uint64]int32
	deferred map[uint64]int32
	streams  map[Lane]int32
	slots    slots
	given    int     // released segments so far
	lying    spanSet // segments that are there now
	bursts
}

// bursts are the runs of released segments in a trace.
type bursts struct {
	in      bool // one
	end     int  // of the burst that emptied has looked at: its first event that is no part of it
	emptied bool // what it found
	looked  int  // events looked at so far
}

// AddressEnd bounds addresses and sizes: those of 57-bit paging.
const AddressEnd = 1 << 57

// maxSegments is how many segments may lie there at once: twice those of the
// largest card, if it holds nothing but the smallest.
const maxSegments = 1 << 18

// MaxStreams is how many streams a trace may name: each has free sets of its own,
// and torch takes its streams from pools of 32.
const MaxStreams = 1 << 10

// step compiles event i and returns how many events behind it were consumed.
func (c *compiler) step(events []Event, i int) (skip int, err error) {
	e := events[i]
	if e.Action.releases() && e.Pool != 0 && c.empties(events, i) {
		c.release(e, i)
	}
	burst := e.Action.releases() && e.Pool == 0
	if burst && !c.bursts.in && c.empties(events, i) {
		c.p.ops = append(c.p.ops, op{kind: OpFlush, event: int32(i)})
	}
	c.bursts.in = burst
	switch e.Action {
	case Alloc:
		return 0, c.alloc(e, i)
	case FreeRequested:
		return c.free(events, i)
	case FreeCompleted:
		if slot, ok := c.deferred[e.Addr]; ok {
			delete(c.deferred, e.Addr)
			c.p.ops = append(c.p.ops, op{kind: OpComplete, slot: slot, event: int32(i)})
			c.slots.give(slot)
		}
	case SegmentAlloc, SegmentMap:
		if e.Size <= 0 {
			return 0, fmt.Errorf("the segment has no size")
		}
		if e.Addr >= AddressEnd || e.Size >= AddressEnd {
			return 0, fmt.Errorf("the segment lies outside any address space")
		}
		if c.lying.sizes.Len() >= maxSegments {
			return 0, fmt.Errorf("more than %d segments at once", maxSegments)
		}
		if e.Action == SegmentAlloc && !c.lying.place(span{e.Addr, e.Size}) {
			return 0, fmt.Errorf("the segment overlaps another")
		}
		c.p.segments = append(c.p.segments, recorded{span: span{e.Addr, e.Size}, given: c.given})
		c.p.ranges = c.p.ranges || e.Action == SegmentMap
	case OOM:
		c.p.oomAt = i
	case SegmentFree:
		c.given++
		c.lying.take(e.Addr)
	case SegmentUnmap, Snapshot:
	default:
		return 0, fmt.Errorf("unknown action")
	}
	return 0, nil
}

// empties is whether a burst of released segments is an empty_cache call of the
// program. In a run without a limit every burst is, but for the one of the
// allocation that met the end of the card.
func (c *compiler) empties(events []Event, i int) bool {
	b := &c.bursts
	if i < b.end {
		return b.emptied
	}
	for b.end = i; b.end < len(events) && events[b.end].Action.inFlush(); b.end++ {
		b.looked++
	}
	b.emptied = b.end == len(events) || events[b.end].Action != OOM
	return b.emptied
}

// release compiles a segment that a private pool gave back: its owner is gone.
func (c *compiler) release(e Event, i int) {
	st, used := c.streams[e.lane()]
	if !used {
		return
	}
	if last := c.p.ops[len(c.p.ops)-1]; last.kind != OpRelease || last.strm != st {
		c.p.ops = append(c.p.ops, op{kind: OpRelease, strm: st, event: int32(i)})
	}
}

func (c *compiler) alloc(e Event, i int) error {
	if e.Size <= 0 || e.Size >= 1<<60 {
		return fmt.Errorf("the allocation size is out of range")
	}
	slot, before := c.slots.take(), len(c.live)
	if c.live[e.Addr] = slot; len(c.live) == before {
		return fmt.Errorf("the address is in use already: events are missing or out of order")
	}
	st, ok := int32(0), len(c.p.streams) > 0 && c.p.streams[0] == e.lane()
	if !ok {
		st, ok = c.streams[e.lane()]
	}
	if !ok {
		if len(c.p.streams) == MaxStreams {
			return fmt.Errorf("more than %d streams and private pools", MaxStreams)
		}
		st = int32(len(c.p.streams))
		c.streams[e.lane()] = st
		c.p.streams = append(c.p.streams, e.lane())
	}
	c.p.ops = append(c.p.ops, op{kind: OpAlloc, size: e.Size, slot: slot, event: int32(i), strm: st})
	c.p.addrs = append(c.p.addrs, e.Addr)
	return nil
}

func (c *compiler) free(events []Event, i int) (skip int, err error) {
	e := events[i]
	slot, ok := c.live[e.Addr]
	if !ok {
		return 0, fmt.Errorf("the address was never allocated: the recording began late or lost its start")
	}
	delete(c.live, e.Addr)
	if i+1 < len(events) && events[i+1].Action == FreeCompleted && events[i+1].Addr == e.Addr {
		c.p.ops = append(c.p.ops, op{kind: OpFree, slot: slot, event: int32(i)})
		c.slots.give(slot)
		return 1, nil
	}
	c.p.ops = append(c.p.ops, op{kind: OpFreeDeferred, slot: slot, event: int32(i)})
	c.deferred[e.Addr] = slot
	return 0, nil
}
