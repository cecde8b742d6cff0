package recording

import "github.com/oomfleet/oomfleet/internal/memory/allocator"

const never = -1 // the partner of a block that is not freed

// operation is an allocation or a free.
type operation struct {
	live    int64 // bytes in use before it
	blocks  int32 // and their number
	event   int32
	partner int32  // the operation that frees or allocated the block
	stack   *stack // of the latest allocation; nil if the recording has no stacks
}

// history is a recording as the job's own operations.
type history struct {
	events []allocator.Event
	ops    []operation
	loops  []loop
	first  int // operations before this one are reconstructed, not recorded
}

func newHistory(events []allocator.Event, before int) *history {
	h := &history{events: events, ops: make([]operation, 0, len(events)*7/10)}
	open := map[uint64]int32{}
	var live int64
	for i, e := range events {
		at := int32(len(h.ops))
		if i == before {
			h.first = int(at)
		}
		switch e.Action {
		case allocator.Alloc:
			open[e.Addr], h.ops = at, append(h.ops, operation{live, int32(len(open)), int32(i), never, nil})
			live += h.size(at)
		case allocator.FreeRequested:
			if from, ok := open[e.Addr]; ok {
				h.ops = append(h.ops, operation{live, int32(len(open)), int32(i), from, nil})
				delete(open, e.Addr)
				h.ops[from].partner = at
				live -= h.size(from)
			}
		}
	}
	return h
}

func (h *history) allocates(i int32) bool { return h.ops[i].partner == never || h.ops[i].partner > i }

// size returns the size of an operation's block, rounded as PyTorch does.
func (h *history) size(i int32) int64 { return (h.events[h.ops[i].event].Size + 511) &^ 511 }

// peak returns the most bytes in use between two operations.
func (h *history) peak(from, to int32) (most int64) {
	for _, op := range h.ops[from:min(int(to)+1, len(h.ops))] {
		most = max(most, op.live)
	}
	return most
}

// isWorkspace reports whether an allocation is freed at once, like a kernel's scratch buffer.
func (h *history) isWorkspace(i int32) bool { return h.ops[i].partner == i+1 }

func (h *history) countAllocations(from, to int32) (n int) {
	for i := from; i < to; i++ {
		if h.allocates(i) {
			n++
		}
	}
	return n
}

// countKept returns the number of allocations minus the number of frees.
func (h *history) countKept(from, to int32) int { return 2*h.countAllocations(from, to) - int(to-from) }
