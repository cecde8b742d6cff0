package caching

import (
	"maps"
	"slices"
)

// HeldChange returns how much the event adds to the bytes that tensors hold.
func (e Event) HeldChange() int64 {
	switch e.Action {
	case Alloc:
		return e.Size
	case FreeRequested:
		return -e.Size
	}
	return 0
}

// ReservedChange returns how much the event adds to the allocator's reserved memory.
func (e Event) ReservedChange() int64 {
	switch e.Action {
	case SegmentAlloc, SegmentMap:
		return e.Size
	case SegmentFree, SegmentUnmap:
		return -e.Size
	}
	return 0
}

// FindPeak returns the number of events after which tensors hold most, and how much
// that is. The first skip events count only by what they leave.
func FindPeak(events []Event, skip int) (end int, most int64) {
	var held int64
	for i, e := range events {
		if held += e.HeldChange(); held > most && i+1 >= skip {
			end, most = i+1, held
		}
	}
	return end, most
}

// FindLive returns the indexes of the allocations that the events do not free, ascending.
func FindLive(events []Event) []int {
	live := map[uint64]int{}
	for i, e := range events {
		if e.Action == Alloc {
			live[e.Addr] = i
		} else if e.Action == FreeRequested {
			delete(live, e.Addr)
		}
	}
	return slices.Sorted(maps.Values(live))
}
