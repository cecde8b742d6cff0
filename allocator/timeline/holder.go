package timeline

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
)

// Holder is one size of block among those that were held at the peak.
type Holder struct {
	// Size is what each was asked for with, Count how many there were.
	Size  int64
	Count int
	// First and Last are the ops at which the oldest and the newest of them came.
	First, Last int
}

// Bytes is what they hold together.
func (h Holder) Bytes() int64 { return h.Size * int64(h.Count) }

// Peak is what the run held when it held most, without a quota.
type Peak struct {
	// Op is when that was, Bytes how much: what was asked for, unrounded.
	Op    int
	Bytes int64
	// Holders are all of it, largest together first.
	Holders []Holder
}

// Peak finds what held the memory at the peak.
func (r *Run) Peak(set allocator.Settings, stop func() bool) Peak {
	var p Peak
	var held int64
	op := 0
	watch := func(on func(allocator.Event)) {
		op = 0
		r.program.Replay(set, allocator.ReplayOptions{DeviceTotal: r.total, Stop: stop, Observe: func(e allocator.Event) {
			if isOp(e) {
				op++
				on(e)
			}
		}})
	}
	watch(func(e allocator.Event) {
		held += e.HeldChange()
		if held > p.Bytes {
			p.Bytes, p.Op = held, op
		}
	})
	type block struct {
		size int64
		op   int
	}
	blocks := map[uint64]block{}
	watch(func(e allocator.Event) {
		switch {
		case op > p.Op:
		case e.Action == allocator.Alloc:
			blocks[e.Addr] = block{e.Size, op}
		default:
			delete(blocks, e.Addr)
		}
	})
	sizes := map[int64]Holder{}
	for _, b := range blocks {
		h := cmp.Or(sizes[b.size], Holder{Size: b.size, First: b.op})
		h.Count, h.First, h.Last = h.Count+1, min(h.First, b.op), max(h.Last, b.op)
		sizes[b.size] = h
	}
	p.Holders = slices.SortedFunc(maps.Values(sizes), func(a, b Holder) int {
		return cmp.Or(cmp.Compare(b.Bytes(), a.Bytes()), cmp.Compare(a.Size, b.Size))
	})
	return p
}
