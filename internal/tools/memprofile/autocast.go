package memprofile

import (
	"regexp"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// markWeightCopies finds autocast's 16-bit copies of the weights among the activations.
// Such a copy has half a weight's size, and its call goes on to allocate a result. An
// activation may look the same by chance, so the copies must cover a good part of the weights.
func (a *analysis) markWeightCopies(blocks []block) {
	uncopied := map[int64]int{} // weights, by size
	var weights, copied int64
	var copies []*block
	for i := range blocks {
		switch b := &blocks[i]; {
		case b.kind == Weights || b.kind == Other && b.allocated < a.rec.Missing.Before:
			uncopied[b.size]++
			weights += b.size
		case b.kind == Activations && uncopied[2*b.size] > 0 && a.callAllocatesResult(b.allocated):
			uncopied[2*b.size]--
			copies, copied = append(copies, b), copied+2*b.size
		}
	}
	if copied < weights/4 {
		return
	}
	for _, b := range copies {
		b.kind = WeightCopies
	}
}

// mostCasts is how many tensors one call casts: its input, weight and bias.
const mostCasts = 3

// neverCasts matches torch's functions that cast no weight, and allocate a mask or statistics after their result.
var neverCasts = regexp.MustCompile(`_norm$|^dropout|pool[123]d`)

// callAllocatesResult reports whether the same stack at once asks for another size. A block
// that is freed right away is a workspace, and does not count.
func (a *analysis) callAllocatesResult(event int) bool {
	events, site, seen := a.rec.Events, a.rec.SiteAt(event), 0
	if frames := site.Frames(); len(frames) > 0 && neverCasts.MatchString(frames[0].Function) {
		return false
	}
	for i := event + 1; i < len(events) && seen < mostCasts; i++ {
		if events[i].Action != allocator.Alloc && events[i].Action != allocator.OOM {
			continue
		}
		if a.rec.SiteAt(i) != site {
			return false
		}
		isWorkspace := i+1 < len(events) && events[i+1].Action == allocator.FreeRequested && events[i+1].Addr == events[i].Addr
		if events[i].Size != events[event].Size && !isWorkspace {
			return true
		}
		seen++
	}
	return false
}
