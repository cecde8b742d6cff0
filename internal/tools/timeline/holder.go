package timeline

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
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
	for _, alike := range lists.Group(allocator.FindLive(ops[:p.Op]), func(i int) int64 { return ops[i].Size }) {
		p.Holders = append(p.Holders, Holder{Size: ops[alike[0]].Size, Count: len(alike), First: alike[0] + 1, Last: alike[len(alike)-1] + 1})
	}
	slices.SortFunc(p.Holders, func(a, b Holder) int {
		return cmp.Or(cmp.Compare(b.Bytes(), a.Bytes()), cmp.Compare(a.Size, b.Size))
	})
	return p
}
