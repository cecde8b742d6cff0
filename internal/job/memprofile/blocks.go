package memprofile

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// block is a tensor's memory. allocated and freed are indexes of events; freed is
// their number for a block that is never freed.
type block struct {
	allocated, freed int
	size             int64
	kind             Kind
}

// liveBlocks returns the blocks that are in use after the first end events, oldest first.
func liveBlocks(events []allocator.Event, end int) []block {
	live := map[uint64]int{}
	for i, e := range events[:end] {
		if e.Action == allocator.Alloc {
			live[e.Addr] = i
		} else if e.Action == allocator.FreeRequested {
			delete(live, e.Addr)
		}
	}
	blocks := make([]block, len(live))
	for n, i := range slices.Sorted(maps.Values(live)) {
		blocks[n], live[events[i].Addr] = block{allocated: i, freed: len(events), size: events[i].Size}, n
	}
	for i := end; i < len(events) && len(live) > 0; i++ {
		if e := &events[i]; e.Action == allocator.FreeRequested {
			if n, ok := live[e.Addr]; ok {
				blocks[n].freed = i
				delete(live, e.Addr)
			}
		}
	}
	return blocks
}

// findPeak returns the number of events after which tensors hold most. Events that
// stand in for the time before the recording count only by their result.
func findPeak(r *trace.Recording) (end int) {
	var held, most int64
	for i, e := range r.Events {
		if e.Action == allocator.Alloc {
			held += e.Size
		} else if e.Action == allocator.FreeRequested {
			held -= e.Size
		}
		if held > most && (i+1 == r.Missing.Before || i >= r.Missing.Before && e.Action == allocator.Alloc) {
			most, end = held, i+1
		}
	}
	return end
}

// cleanupAllocations is more than a job allocates while it reports an error and exits.
const cleanupAllocations = 16

// LastRefusal returns the index of the last request that ran out of memory, -1 for
// none, and whether the job ended there. It did not if the same call then got memory,
// as when cuDNN picks a smaller workspace, or if the job went on allocating.
func LastRefusal(r *trace.Recording) (event int, ended bool) {
	later, next := 0, -1
	for i, e := range slices.Backward(r.Events) {
		if e.Action == allocator.Alloc {
			later, next = later+1, i
		} else if e.Action == allocator.OOM {
			retried := r.SiteAt(i) != nil && r.SiteAt(i) == r.SiteAt(next)
			return i, later <= cleanupAllocations && !retried
		}
	}
	return -1, false
}
