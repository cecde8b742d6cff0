package allocator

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
		if ops[i].kind == opAlloc {
			n++
		}
	}
	return n
}

// places appends where the carried blocks of a stretch lie. Where each block has its own
// age, it adds the free and carried blocks that are newer than since, oldest first. The
// other blocks cannot have changed their order.
func (r *replay) places(s *stretch, since uint32, list []place) []place {
	for _, slot := range s.carried {
		b := &r.a.blocks[r.live[slot]]
		list = append(list, place{b.addr, b.size})
	}
	a := r.a
	if a.ties != TiesByBlockAge {
		return list
	}
	ids := a.scratch[:0]
	for i := range a.sets {
		ids = a.all(&a.sets[i], ids)
	}
	for _, slot := range s.carried {
		ids = append(ids, r.live[slot])
	}
	a.scratch = slices.DeleteFunc(ids, func(id int32) bool { return a.blocks[id].age <= since })
	slices.SortFunc(a.scratch, func(x, y int32) int { return cmp.Compare(a.blocks[x].age, a.blocks[y].age) })
	for _, id := range a.scratch {
		list = append(list, place{addr: a.blocks[id].addr})
	}
	return list
}

// driverCalls grows with everything that changes what is mapped.
func (r *replay) driverCalls() int {
	s := &r.a.stats
	return s.DeviceAllocs + s.DeviceFrees + s.SyncAllStreams
}
