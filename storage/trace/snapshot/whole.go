package snapshot

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Sizes of the allocator that say how a segment came to be.
const (
	blockUnit    = 512
	smallMost    = 1 << 20
	smallSegment = 2 << 20
	minLarge     = 10 << 20
)

// Whole returns events that lead from an allocator that holds nothing to what it
// held when the history began. They are a way there, not the way: each segment is
// asked for, filled from its front so that every block comes to lie where it lay,
// and emptied of what was free. Whatever the driver gave stays until then, so that
// their peak is what was held.
func Whole(start []Segment) []allocator.Event {
	var w way
	for _, s := range slices.Backward(start) { // the driver hands out falling addresses
		w.segment(s)
	}
	for _, b := range w.tight {
		w.free(b.filler)
		w.alloc(b.addr, b.size, b.stream)
	}
	for _, e := range w.fillers {
		w.free(e)
	}
	for _, e := range w.pending {
		e.Action = allocator.FreeRequested
		w.events = append(w.events, e)
	}
	markPools(w.events, start)
	return w.events
}

// way gathers the events.
type way struct {
	events  []allocator.Event
	fillers []allocator.Event // of places that were free
	pending []allocator.Event // blocks that other streams had still to pass
	tight   []tight
}

// tight is a block with so little behind it that no request fills that, be it its own
// or free: the place of both is kept by a filler until nothing else is free.
type tight struct {
	addr         uint64
	size, stream int64
	filler       allocator.Event
}

func (w *way) alloc(addr uint64, size, stream int64) allocator.Event {
	e := allocator.Event{Action: allocator.Alloc, Addr: addr, Size: size, Stream: stream}
	w.events = append(w.events, e)
	return e
}

func (w *way) free(e allocator.Event) {
	e.Action = allocator.FreeRequested
	w.events = append(w.events, e)
	e.Action = allocator.FreeCompleted
	w.events = append(w.events, e)
}

// segment asks for a segment and fills it.
func (w *way) segment(s Segment) {
	at, end := s.Addr, s.Addr+uint64(s.Size)
	mapped := end
	switch {
	case s.Expandable && s.Small: // two MiB at a time, as blocks need them
		mapped = s.Addr
	case s.Expandable:
		w.events = append(w.events, allocator.Event{Action: allocator.SegmentMap, Addr: s.Addr, Size: s.Size, Stream: s.Stream})
		w.free(w.alloc(s.Addr, s.Size, s.Stream))
	default:
		w.events = append(w.events, allocator.Event{Action: allocator.SegmentAlloc, Addr: s.Addr, Size: s.Size, Stream: s.Stream})
		w.free(w.alloc(s.Addr, opening(&s), s.Stream))
	}
	need := func(to uint64) {
		for ; mapped < to; mapped += smallSegment {
			w.events = append(w.events, allocator.Event{Action: allocator.SegmentMap, Addr: mapped, Size: smallSegment, Stream: s.Stream})
		}
	}
	for i, b := range s.Blocks {
		w.fill(&s, at, b.Addr, need)
		size := s.extent(i)
		if rest := s.behind(i) - size; !s.Small && rest <= smallMost { // no request of the large pool fills it
			size += rest
		}
		at = b.Addr + uint64(size)
		need(at)
		if size > rounded(b.Requested) && !s.Small {
			w.tight = append(w.tight, tight{b.Addr, b.Requested, s.Stream, w.alloc(b.Addr, size, s.Stream)})
		} else {
			w.alloc(b.Addr, b.Requested, s.Stream)
		}
		if b.State == Pending {
			w.pending = append(w.pending, allocator.Event{Addr: b.Addr, Size: b.Requested, Stream: s.Stream})
		}
	}
	w.fill(&s, at, end, need)
}

// rounded is the least block that serves a request.
func rounded(n int64) int64 { return (n + blockUnit - 1) / blockUnit * blockUnit }

// extent is how much of a segment block i has, if blocks in use are all that is
// known. A large block gets what lies behind it too, if that is no more than a MiB.
func (s *Segment) extent(i int) int64 {
	size := s.Blocks[i].Size
	if size == 0 {
		size = rounded(s.Blocks[i].Requested)
	}
	if rest := s.behind(i) - size; !s.Small && !s.Expandable && rest <= smallMost {
		size += rest
	}
	return size
}

// behind is how far it is from block i to the next one, or to the segment's end.
func (s *Segment) behind(i int) int64 {
	next := s.Addr + uint64(s.Size)
	if i+1 < len(s.Blocks) {
		next = s.Blocks[i+1].Addr
	}
	return int64(next - s.Blocks[i].Addr)
}

// lay gives every block its size, and every free place a block.
func (s *Segment) lay() {
	var all []Block
	at, end := s.Addr, s.Addr+uint64(s.Size)
	free := func(to uint64) {
		if at < to {
			all = append(all, Block{Addr: at, Size: int64(to - at)})
		}
	}
	for i, b := range s.Blocks {
		free(b.Addr)
		b.Size = s.extent(i)
		all = append(all, b)
		at = b.Addr + uint64(b.Size)
	}
	free(end)
	s.Blocks = all
}

// opening is a request for which the driver is asked for a segment of this size.
func opening(s *Segment) int64 {
	switch {
	case s.Small:
		return blockUnit
	case s.Size%smallSegment == 0 && s.Size >= minLarge && s.Size != 2*minLarge:
		return s.Size
	}
	return 2 * smallMost
}

// fill keeps a free place of a segment until all are full. The small pool takes no
// request above a MiB.
func (w *way) fill(s *Segment, from, to uint64, need func(uint64)) {
	for from < to {
		size := int64(to - from)
		if s.Small {
			size = min(size, smallMost)
		}
		need(from + uint64(size))
		w.fillers = append(w.fillers, w.alloc(from, size, s.Stream))
		from += uint64(size)
	}
}
