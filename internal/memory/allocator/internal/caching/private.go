package caching

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// PoolID names a private pool, that of a CUDA graph or a torch.cuda.MemPool; 0 is
// the default pool. The package comment has the rules.
type PoolID int32

// PoolOf is the pool that torch names by a pair of counters, of which one is 0: the
// first counts the pools of graphs, the second those that the program made.
func PoolOf(graph, user int64) PoolID {
	if graph != 0 {
		return PoolID(graph & math.MaxInt32)
	}
	return -PoolID(user & math.MaxInt32)
}

// Pair is torch's name of the pool.
func (p PoolID) Pair() (graph, user int64) { return max(int64(p), 0), max(-int64(p), 0) }

// Lane is a stream within a pool: a free block serves requests of its own lane only.
type Lane struct {
	Handle int64
	Pool   PoolID
}

// Private reports whether the lane is in a private pool.
func (l Lane) Private() bool { return l.Pool != 0 }

func (e *Event) lane() Lane { return Lane{e.Stream, e.Pool} }

// PrivateSegment is a segment, or a run of mapped pages, of a private pool.
type PrivateSegment struct {
	Addr uint64
	Size int64
	Pool PoolID
}

// MarkPools sets the Pool of events from the private segments that were held after
// the last of them. Up to torch 2.11 nothing else tells pools apart, so that a segment
// which was given back before the end counts as one of the default pool.
func MarkPools(events []Event, held []PrivateSegment) {
	if len(held) == 0 {
		return
	}
	held = slices.SortedFunc(slices.Values(held), func(a, b PrivateSegment) int { return cmp.Compare(a.Addr, b.Addr) })
	// Going backwards, a place is a pool's until all of its bytes were seen to come
	// from the driver. Before that, other segments may have lain there.
	came := make([]int64, len(held))
	for i := len(events) - 1; i >= 0; i-- {
		e := &events[i]
		k := sort.Search(len(held), func(k int) bool { return held[k].Addr > e.Addr }) - 1
		if e.Action == OOM || e.Action == Snapshot || k < 0 || e.Addr-held[k].Addr >= uint64(held[k].Size) || came[k] >= held[k].Size {
			continue
		}
		e.Pool = held[k].Pool
		switch e.Action {
		case SegmentAlloc, SegmentMap:
			came[k] += e.Size
		case SegmentUnmap:
			came[k] -= e.Size
		}
	}
	markRefusals(events)
}

// markRefusals gives a refused request, which has no address, the pool of the request
// before it on the same stream, unless the cache was emptied in between.
func markRefusals(events []Event) {
	var last Lane
	for i := range events {
		switch e := &events[i]; {
		case e.Action == Alloc:
			last = e.lane()
		case e.Action.releases():
			last = Lane{}
		case e.Action == OOM && e.Pool == 0 && e.Stream == last.Handle:
			e.Pool = last.Pool
		}
	}
}

// releases is whether the action gives memory back to the driver.
func (a Action) releases() bool { return a == SegmentFree || a == SegmentUnmap }

// inFlush is whether a flush can cause the action.
func (a Action) inFlush() bool { return a.releases() || a == FreeCompleted }

// private is whether a free set is one of a private pool.
func (a *Allocator) private(set uint16) bool { return a.streams.lanes[set/2].Private() }

// mayRetry reports whether a refused request is retried after a flush. A capture must not wait for the device, so it
// never is. Up to torch 2.12, a MemPool counts as a capture.
//
// A pool's name does not tell the two apart, since graph_pool_handle gives a graph one like a MemPool's. But
// nothing can be captured on the default stream. On other streams, a private pool is taken for a graph's.
func (a *Allocator) mayRetry(set uint16) bool {
	lane := a.streams.lanes[set/2]
	isFrom213 := a.ties == TiesBySegmentAge
	return !lane.Private() || (isFrom213 && lane.Handle == 0)
}

// releasePool gives back what is unused in a lane of a pool that nobody owns any more.
func (a *Allocator) releasePool(lane int32) {
	a.scratch = a.all(&a.sets[2*lane+1], a.all(&a.sets[2*lane], a.scratch[:0]))
	a.giveBack(a.scratch)
}

// captureFollows is whether events begin with a capture: before it allocates from its
// pool, torch takes a seed and an offset for random numbers from the default one.
func captureFollows(events []Event) bool {
	const before = 2
	n := 0
	for i := 0; i < len(events) && n <= before && !events[i].Action.releases(); i++ {
		if events[i].Action == Alloc {
			if events[i].Pool != 0 {
				return true
			}
			n++
		}
	}
	return false
}
