package caching

import (
	"cmp"
	"slices"
)

// longestCycle is the most turns of a stretch after which a replay looks for a
// state it has seen.
const longestCycle = 16

// place is where a live block lies.
type place struct {
	addr uint64
	size int64
}

// repeat executes a stretch, or what is left of it; false when an allocation is
// refused. Turns that would go round a cycle of states are left out: they
// change neither the allocator nor any peak.
func (r *replay) repeat(s *stretch) bool {
	turn := max(0, (r.at-s.start+s.period-1)/s.period)
	if !r.execute(s.start + turn*s.period) {
		return false
	}
	since := r.a.clock
	seen := r.places(s, since, nil)
	ends := []int{0, len(seen)} // of the states in seen, at the begin of turns, oldest first
	for driver := r.driverCalls(); turn < s.turns; turn++ {
		if !r.execute(s.start + (turn+1)*s.period) {
			return false
		}
		if d := r.driverCalls(); d != driver {
			driver, ends, seen = d, ends[:1], seen[:0]
		}
		seen = r.places(s, since, seen)
		ends = append(ends, len(seen))
		last := len(ends) - 1
		for back := 1; back <= longestCycle && back < last; back++ {
			if slices.Equal(seen[ends[last-back-1]:ends[last-back]], seen[ends[last-1]:]) {
				left := (s.turns - turn - 1) % back // turns to execute
				if r.check != nil {
					n := allocs(r.p.ops[s.start : s.start+s.period])
					if !r.check.again(r.p.addrs, (s.turns-turn-1-left)*n, back*n) {
						return r.execute(s.end())
					}
				}
				r.at = s.end() - left*s.period
				return r.execute(s.end())
			}
		}
	}
	return true
}

func allocs(ops []op) int {
	n := 0
	for i := range ops {
		if ops[i].kind == OpAlloc {
			n++
		}
	}
	return n
}

// places appends where the carried blocks of a stretch lie. Where each block has its own
// age, it adds the free and carried blocks that are newer than since, oldest first. The
// other blocks cannot have changed their order.
//
// Under that rule, segments of equal size take turns, so that the same addresses come back
// only after many turns. But addresses decide nothing there, unless they are checked or
// lie in an expandable range. So the newer blocks are described by their neighbours, and two
// states are equal if whole segments have only swapped their roles.
func (r *replay) places(s *stretch, since uint32, list []place) []place {
	a := r.a
	var newer []int32
	if a.ties == TiesByBlockAge {
		newer = r.listNewerBlocks(s, since)
	}
	ranked := newer
	if r.check != nil || a.set.Expandable {
		ranked = nil
	}
	for _, slot := range s.carried {
		list = append(list, a.identify(r.live[slot], ranked))
	}
	for _, id := range newer {
		b := &a.blocks[id]
		if ranked == nil {
			list = append(list, place{addr: b.addr})
		} else {
			list = append(list, place{uint64(b.set), b.size}, a.identify(b.prev, ranked), a.identify(b.next, ranked))
		}
	}
	return list
}

// listNewerBlocks returns the free and carried blocks that are newer than since, oldest first.
func (r *replay) listNewerBlocks(s *stretch, since uint32) []int32 {
	a := r.a
	ids := a.scratch[:0]
	for i := range a.sets {
		ids = a.all(&a.sets[i], ids)
	}
	for _, slot := range s.carried {
		ids = append(ids, r.live[slot])
	}
	a.scratch = slices.DeleteFunc(ids, func(id int32) bool { return a.blocks[id].age <= since })
	slices.SortFunc(a.scratch, a.compareAges)
	return a.scratch
}

func (a *Allocator) compareAges(x, y int32) int { return cmp.Compare(a.blocks[x].age, a.blocks[y].age) }

// identify names a block by its rank, as a negative size, if it is among ranked. Any other
// block is named by where it lies.
func (a *Allocator) identify(id int32, ranked []int32) place {
	if id == none {
		return place{}
	}
	if rank, found := slices.BinarySearchFunc(ranked, id, a.compareAges); found && ranked[rank] == id {
		return place{size: -1 - int64(rank)}
	}
	return place{a.blocks[id].addr, a.blocks[id].size}
}

// driverCalls grows with everything that changes what is mapped.
func (r *replay) driverCalls() int {
	s := &r.a.stats
	return s.DeviceAllocs + s.DeviceFrees + s.SyncAllStreams
}
