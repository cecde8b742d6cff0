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
func (r *Run) Peak(set allocator.Settings, stop func() bool) (p Peak) {
	ops := make([]allocator.Event, 0, r.ops)
	r.program.Replay(set, allocator.ReplayOptions{DeviceTotal: r.total, Stop: stop, Observe: func(e allocator.Event) {
		if isOp(e) {
			ops = append(ops, e)
		}
	}})
	p.Op, p.Bytes = allocator.FindPeak(ops, 0)
	sizes := map[int64]Holder{}
	for _, i := range allocator.FindLive(ops[:p.Op]) {
		h := sizes[ops[i].Size]
		sizes[ops[i].Size] = Holder{Size: ops[i].Size, Count: h.Count + 1, First: cmp.Or(h.First, i+1), Last: i + 1}
	}
	p.Holders = slices.SortedFunc(maps.Values(sizes), func(a, b Holder) int {
		return cmp.Or(cmp.Compare(b.Bytes(), a.Bytes()), cmp.Compare(a.Size, b.Size))
	})
	return p
}
