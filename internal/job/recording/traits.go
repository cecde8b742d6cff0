package recording

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// ColdCompileWarning is among the warnings of a run during which torch.compile was at work.
const ColdCompileWarning = "torch.compile was compiling during this run. " +
	"Later runs load from its cache, allocate differently and can need more: " +
	"record the job again and use the larger answer"

// showsAutotuning reports whether the events look like torch.compile with a cold cache.
// After a pause for compiling, Inductor and Triton time one kernel after another, each
// while holding a buffer that clears the L2 cache. Later steps never allocate it.
func showsAutotuning(events []allocator.Event) bool {
	const pauseUS, timingUS, afterPause, tritonBuffer = 500_000, 2_000, 32, 256_000_000
	type buffer struct {
		tuning     bool // it first appeared after a pause, and was always held long
		uses, last int
	}
	buffers, pause := map[int64]*buffer{}, -afterPause
	for i, e := range events {
		if i > 0 && events[i-1].TimeUS > 0 && e.TimeUS-events[i-1].TimeUS >= pauseUS {
			pause = i
		}
		if e.Size != tritonBuffer && (e.Size%(512<<10) != 0 || e.Size < 2<<20 || e.Size > 256<<20) {
			continue
		}
		switch b := buffers[e.Size]; {
		case e.Action == allocator.Alloc && b == nil:
			buffers[e.Size] = &buffer{tuning: i-pause < afterPause, last: i}
		case e.Action == allocator.Alloc:
			b.last = i
		case e.Action == allocator.FreeRequested && b != nil:
			from := events[b.last]
			b.uses++
			b.tuning = b.tuning && from.Addr == e.Addr && e.TimeUS-from.TimeUS >= timingUS
			// Converting weights while loading looks alike, but keeps what it allocates meanwhile.
			b.tuning = b.tuning && isBalanced(events[b.last:i+1])
		}
	}
	for _, b := range buffers {
		if b.tuning && b.uses >= 3 && 4*b.last < 3*len(events) {
			return true
		}
	}
	return false
}

// isBalanced reports whether the events free as many blocks as they allocate.
func isBalanced(events []allocator.Event) bool {
	open := 0
	for _, e := range events {
		open += cmp.Compare(e.HeldChange(), 0)
	}
	return open == 0
}

// describeCardSizing returns a warning if the job seems to size its memory from the GPU's.
func (r *Run) describeCardSizing(h *history) string {
	const consequence = ". It then needs another amount on another GPU, and does not shrink under a cap: give it a fixed size, or measure it on the GPU that it will use"
	total := int64(r.Meta.DeviceTotal)
	if total < 100 {
		return ""
	}
	asked := r.hints.ReadCardMemory != nil && *r.hints.ReadCardMemory
	kept := map[int64]int64{} // bytes of long-lived blocks, by block size
	var pool int64
	for i, op := range h.ops {
		if op.partner != never && 2*(int(op.partner)-i) < len(h.ops)-i {
			continue
		}
		size := h.events[op.event].Size
		if size > total { // only a dry run gets such a block, and it is no share of the card
			return ""
		}
		kept[size] += size
		pool = max(pool, kept[size])
		percent := (size + total/200) / (total / 100)
		off := size - total*percent/100
		if percent >= 2 && max(off, -off) <= 512 && (asked || size%(1<<20) != 0) {
			return fmt.Sprintf("the job seems to size itself from the GPU: one block is %d %% of its memory", percent) + consequence
		}
	}
	if held := int64(r.gaps.use.Held); asked && (25*pool >= total && 2*pool >= held || 4*held >= 3*total) {
		return fmt.Sprintf("the job may size itself from the GPU: it queried the GPU's memory size and took %s of %s", roundUp(r.gaps.use.Held), proto.Bytes(total)) + consequence
	}
	return ""
}
