package memprofile

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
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
	var blocks []block
	live := map[uint64]int{}
	for n, i := range allocator.FindLive(events[:end]) {
		blocks, live[events[i].Addr] = append(blocks, block{allocated: i, freed: len(events), size: events[i].Size}), n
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
