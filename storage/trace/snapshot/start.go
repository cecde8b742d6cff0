package snapshot

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Start works out, backwards from what the device holds at the end, what it held
// when the history began: its segments by address, each with the blocks that were
// in use. Nothing is there where the history is whole. It fails where history and
// segments contradict each other.
func (d *Device) Start() ([]Segment, error) {
	b := newContent()
	for _, s := range d.Segments {
		for _, block := range s.Blocks {
			if block.State != Free {
				b.blocks[block.Addr] = block
			}
		}
		s.Blocks = nil
		b.segments[s.Addr] = s
	}
	for i := len(d.Events) - 1; i >= 0; i-- {
		if err := b.undo(&d.Events[i]); err != nil {
			return nil, err
		}
	}
	start, err := b.state()
	if err == nil {
		d.measure(start)
	}
	return start, err
}

// measure finds how long blocks were that are gone at the end. One of the large pool
// may have got up to a MiB more than it asked for; what is free behind it begins
// where the first request lands that is served from there.
func (d *Device) measure(start []Segment) {
	var open []*Block
	for i := range start {
		for k := range start[i].Blocks {
			if s := &start[i]; !s.Small && !s.Expandable && s.Blocks[k].Size == 0 {
				open = append(open, &s.Blocks[k])
			}
		}
	}
	left := len(open)
	closed := make([]bool, len(open))
	for i := 0; i < len(d.Events) && left > 0; i++ {
		e := &d.Events[i]
		if e.Action != allocator.Alloc && e.Action != allocator.FreeRequested {
			continue
		}
		at, found := slices.BinarySearchFunc(open, e.Addr, func(b *Block, addr uint64) int { return cmp.Compare(b.Addr, addr) })
		if !found {
			at--
		}
		if at < 0 || closed[at] {
			continue
		}
		b := open[at]
		size := int64(e.Addr - b.Addr)
		switch rest := size - rounded(b.Requested); {
		case e.Action == allocator.Alloc && rest >= 0 && rest <= smallMost:
			b.Size = size
		case e.Action == allocator.Alloc || !found:
			continue
		}
		closed[at] = true
		left--
	}
}

// End is what a history from the start leaves: its segments by address, each with
// all of its blocks.
func End(events []allocator.Event) ([]Segment, error) {
	b := newContent()
	for i := range events {
		if err := b.do(&events[i]); err != nil {
			return nil, err
		}
	}
	segments, err := b.state()
	for i := range segments {
		segments[i].lay()
	}
	return segments, err
}

// The most that a device's allocator may hold, in all and for small requests. They
// bound the way that Whole finds, which has events for every MiB of the second.
const (
	maxHeld  = 1 << 43
	maxSmall = 1 << 38
)

// content is what an allocator holds, by address.
type content struct {
	segments map[uint64]Segment
	blocks   map[uint64]Block // in use or pending
}

func newContent() content {
	return content{segments: map[uint64]Segment{}, blocks: map[uint64]Block{}}
}

var errContradicts = errors.New("the snapshot's segments do not match its history")

// placed is whether an event is of a place that there can be.
func placed(e *allocator.Event) bool {
	return e.Action == allocator.OOM || e.Action == allocator.Snapshot || e.Addr < 1<<57 && e.Size >= 0 && e.Size <= maxHeld
}

func (b *content) do(e *allocator.Event) error {
	if !placed(e) {
		return errContradicts
	}
	switch e.Action {
	case allocator.Alloc:
		b.blocks[e.Addr] = Block{Addr: e.Addr, Requested: e.Size, State: Used}
	case allocator.FreeRequested:
		b.blocks[e.Addr] = Block{Addr: e.Addr, Requested: e.Size, State: Pending}
	case allocator.FreeCompleted:
		delete(b.blocks, e.Addr)
	case allocator.SegmentAlloc:
		b.segments[e.Addr] = Segment{Addr: e.Addr, Size: e.Size, Stream: e.Stream, Pool: e.Pool, Small: e.Size <= smallSegment}
	case allocator.SegmentFree:
		delete(b.segments, e.Addr)
	case allocator.SegmentMap:
		b.join(Segment{Addr: e.Addr, Size: e.Size, Stream: e.Stream, Pool: e.Pool, Small: e.Size <= smallSegment, Expandable: true})
	case allocator.SegmentUnmap:
		return b.cut(e)
	}
	return nil
}

func (b *content) undo(e *allocator.Event) error {
	if !placed(e) {
		return errContradicts
	}
	switch e.Action {
	case allocator.Alloc:
		if _, ok := b.blocks[e.Addr]; !ok {
			return errContradicts
		}
		delete(b.blocks, e.Addr)
	case allocator.FreeCompleted:
		if _, ok := b.blocks[e.Addr]; ok {
			return errContradicts
		}
		b.blocks[e.Addr] = Block{Addr: e.Addr, Requested: e.Size, State: Pending}
	case allocator.FreeRequested:
		block, ok := b.blocks[e.Addr]
		if !ok {
			return errContradicts
		}
		block.State = Used
		b.blocks[e.Addr] = block
	case allocator.SegmentAlloc:
		if _, ok := b.segments[e.Addr]; !ok {
			return errContradicts
		}
		delete(b.segments, e.Addr)
	case allocator.SegmentFree:
		b.segments[e.Addr] = Segment{Addr: e.Addr, Size: e.Size, Stream: e.Stream, Pool: e.Pool, Small: e.Size <= smallSegment}
	case allocator.SegmentMap:
		return b.cut(e)
	case allocator.SegmentUnmap:
		b.join(Segment{Addr: e.Addr, Size: e.Size, Stream: e.Stream, Pool: e.Pool, Expandable: true})
	}
	return nil
}

// cut takes pages that were mapped out of the run that they are part of.
func (b *content) cut(e *allocator.Event) error {
	for addr, s := range b.segments { // there are few: one for each run of pages
		end, mapped := addr+uint64(s.Size), e.Addr+uint64(e.Size)
		if !s.Expandable || e.Addr < addr || mapped > end {
			continue
		}
		delete(b.segments, addr)
		if s.Size = int64(e.Addr - addr); s.Size > 0 {
			b.segments[addr] = s
		}
		if s.Addr, s.Size = mapped, int64(end-mapped); s.Size > 0 {
			b.segments[mapped] = s
		}
		return nil
	}
	return errContradicts
}

// join adds pages to the runs that they touch.
func (b *content) join(s Segment) {
	for addr, other := range b.segments {
		if !other.Expandable || other.Stream != s.Stream || other.Pool != s.Pool {
			continue
		}
		switch {
		case addr+uint64(other.Size) == s.Addr:
			s.Addr = addr
		case s.Addr+uint64(s.Size) != addr:
			continue
		}
		delete(b.segments, addr)
		s.Size, s.Small = s.Size+other.Size, s.Small || other.Small
	}
	b.segments[s.Addr] = s
}

// state sorts the blocks into their segments.
func (b *content) state() ([]Segment, error) {
	var held, small int64
	for _, s := range b.segments {
		if held += s.Size; s.Small {
			small += s.Size
		}
		if held > maxHeld || small > maxSmall {
			return nil, errors.New("it holds more memory than any device has")
		}
	}
	segments := slices.SortedFunc(maps.Values(b.segments), func(x, y Segment) int { return cmp.Compare(x.Addr, y.Addr) })
	blocks := slices.SortedFunc(maps.Values(b.blocks), func(x, y Block) int { return cmp.Compare(x.Addr, y.Addr) })
	i := 0
	for _, block := range blocks {
		for i < len(segments) && segments[i].Addr+uint64(segments[i].Size) <= block.Addr {
			i++
		}
		if i == len(segments) || block.Addr < segments[i].Addr {
			return nil, errContradicts
		}
		segments[i].Blocks = append(segments[i].Blocks, block)
	}
	return segments, nil
}
