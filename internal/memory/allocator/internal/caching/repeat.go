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

// snapshot is what a replay notes between two turns.
type snapshot struct {
	places []place
	stats  Stats
	calls  [2]int32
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
	var seen []snapshot // oldest first
	var churned churn
	for changes := r.hiddenChanges(); ; turn++ {
		if now := r.hiddenChanges(); now != changes {
			changes = now
			seen = seen[:0]
			if churned.skipCycles(r, s, turn) {
				return r.execute(s.end())
			}
		}
		state := snapshot{r.places(s, since, nil), r.a.stats, r.a.calls}
		for back := 1; back <= min(longestCycle, len(seen)); back++ {
			if before := &seen[len(seen)-back]; slices.Equal(before.places, state.places) {
				r.skipCycles(s, before, back, s.turns-turn)
				return r.execute(s.end())
			}
		}
		if turn >= s.turns {
			return true
		}
		if len(seen) == longestCycle {
			seen = slices.Delete(seen, 0, 1)
		}
		seen = append(seen, state)
		if !r.execute(s.start + (turn+1)*s.period) {
			return false
		}
	}
}

// skipCycles leaves out whole cycles of the turns that are left. The last one began at before, and had length turns.
func (r *replay) skipCycles(s *stretch, before *snapshot, length, left int) {
	a := r.a
	cycles := left / length
	if a.ages { // one more cycle gives the blocks that it frees their ages
		cycles = max(0, cycles-1)
	}
	if r.check != nil {
		n := length * allocs(r.p.ops[s.start:s.start+s.period])
		if !r.check.again(r.p.addrs, cycles*n, n) {
			return
		}
	}
	r.at += cycles * length * s.period
	for pool := range a.calls {
		a.calls[pool] += int32(cycles) * (a.calls[pool] - before.calls[pool])
	}
	a.stats.repeatCounts(&before.stats, cycles)
}

// repeatCounts adds what has been counted since before, so many times more.
func (s *Stats) repeatCounts(before *Stats, times int) {
	s.Retries += times * (s.Retries - before.Retries)
	s.DeviceAllocs += times * (s.DeviceAllocs - before.DeviceAllocs)
	s.DeviceFrees += times * (s.DeviceFrees - before.DeviceFrees)
	s.SyncAllStreams += times * (s.SyncAllStreams - before.SyncAllStreams)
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
	if r.check != nil || a.set.Expandable || a.ages {
		ranked = nil
	}
	for _, slot := range s.carried {
		list = append(list, a.identify(r.live[slot], ranked))
	}
	if r.comparesPages() {
		for _, unmapped := range a.streams.unmapped {
			for _, id := range unmapped {
				list = append(list, place{a.blocks[id].addr, a.blocks[id].size})
			}
		}
		a.meter.scan(len(list))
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

// comparesPages reports whether places also says which pages are mapped, so that a cycle may map and unmap some.
// The self-check must see every page that is mapped, and under TiesByBlockAge unmapped blocks have ages too.
func (r *replay) comparesPages() bool {
	return r.a.set.Expandable && r.check == nil && r.a.ties != TiesByBlockAge
}

// hiddenChanges counts what changes the allocator without showing in places. Only churn looks across such a change.
func (r *replay) hiddenChanges() [3]int {
	a := r.a
	if r.comparesPages() {
		return [3]int{len(a.ranges), len(a.streams.deferred), a.place.k}
	}
	return [3]int{a.stats.DeviceAllocs, a.stats.DeviceFrees, a.stats.SyncAllStreams}
}
