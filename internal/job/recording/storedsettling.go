package recording

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// smallestBlock is what a single number takes, such as a loss or an optimizer's count of steps.
	smallestBlock = 512
	// fewestStateBlocks is more than the backward pass of one layer allocates in a row: the gradients of its input,
	// its weight and its bias.
	fewestStateBlocks = 4
)

// JudgeStoredSettling judges the recording of a training job by its allocations alone, which is all that the fleet has
// of a run whose optimizers nobody watched. weights is what the job's parameters and buffers hold.
//
// An optimizer's state shows as many allocations in a row that have the sizes of the weights, while about as many
// gradients of those sizes are alive. Each backward pass allocates those sizes too, so counting them before and after
// tells whether a whole cycle followed. An optimizer that never stepped does not show. And the temporaries of a job's
// only step look like state, so it may seem unsettled although its optimizer made its state early, or keeps none.
func JudgeStoredSettling(events []allocator.Event, weights proto.Bytes) proto.Settling {
	h := newHistory(events, 0)
	weightOps := h.guessWeights(int64(weights))
	state, isFound := h.guessState(weightOps)
	if !isFound {
		return proto.NotShown
	}

	// Activations may have one of those sizes by chance, so the sizes vote.
	before := h.countBySize(h.findOldestGradient(state, weightOps), state.from)
	after := h.countBySize(state.to, int32(len(h.ops)))
	votes := 0
	for size := range h.countBySize(state.from, state.to) {
		optimizer := proto.Optimizer{HasStepped: true, MadeState: true, Cycle: before[size], PassesAfter: after[size]}
		if hasSettled(optimizer) {
			votes++
		} else {
			votes--
		}
	}

	if votes < 0 {
		return proto.SeemsUnsettled
	}
	return proto.Settled
}

// guessWeights returns the allocations of the oldest blocks that are alive at the peak, up to a number of bytes.
func (h *history) guessWeights(bytes int64) map[int32]bool {
	var peak int32
	for op := range int32(len(h.ops)) {
		if h.ops[op].live > h.ops[peak].live {
			peak = op
		}
	}

	weights := map[int32]bool{}
	for op := range peak {
		size := h.events[h.ops[op].event].Size
		if h.isAliveAt(op, peak) && size <= bytes {
			weights[op] = true
			bytes -= size
		}
	}
	return weights
}

// isAliveAt reports whether an operation allocates a block that is not freed before another operation.
func (h *history) isAliveAt(op, other int32) bool {
	freed := h.ops[op].partner
	return freed == never || (freed > op && freed >= other)
}

// burst is some allocations in a row: the operations from one up to another.
type burst struct {
	from, to int32
	blocks   int
	bytes    int64
}

// guessState returns the first of the largest bursts that could be an optimizer's. Later steps allocate no more than
// the one that makes the state, and mostly less.
func (h *history) guessState(weightOps map[int32]bool) (state burst, isFound bool) {
	isWeightSize := map[int64]bool{}
	for op := range weightOps {
		isWeightSize[h.size(op)] = true
	}

	// gradients counts the live blocks that have a weight's size and are no weight, by their size.
	gradients := map[int64]int{}
	allGradients := 0
	var current burst
	inCurrent := map[int64]int{}

	for op := range int32(len(h.ops)) {
		size := h.size(op)
		if size <= smallestBlock {
			continue
		}
		allocates := h.allocates(op)

		if allocates && gradients[size] > inCurrent[size] {
			if current.blocks == 0 {
				current.from = op
			}
			current.to = op + 1
			current.blocks++
			current.bytes += size
			inCurrent[size]++

			older := allGradients - (current.blocks - 1)
			couldBeState := current.blocks >= max(fewestStateBlocks, older/2) && len(inCurrent) > 1
			if couldBeState && current.bytes > state.bytes {
				state = current
			}
		} else {
			current = burst{}
			clear(inCurrent)
		}

		switch {
		case !isWeightSize[size] || weightOps[op] || weightOps[h.ops[op].partner]:
		case allocates:
			gradients[size]++
			allGradients++
		default:
			gradients[size]--
			allGradients--
		}
	}
	return state, state.blocks > 0
}

// findOldestGradient returns the allocation with which the cycle before the state began to make gradients.
func (h *history) findOldestGradient(state burst, weightOps map[int32]bool) int32 {
	stateSizes := h.countBySize(state.from, state.to)

	// The youngest blocks of each size are the gradients, and there are at most as many as weights.
	left := map[int64]int{}
	for op := range weightOps {
		left[h.size(op)]++
	}
	oldest := state.from
	for i := range slices.Backward(h.ops[:state.from]) {
		op := int32(i)
		size := h.size(op)
		isCandidate := stateSizes[size] > 0 && left[size] > 0 && !weightOps[op]
		if isCandidate && h.isAliveAt(op, state.from) {
			left[size]--
			oldest = op
		}
	}
	return oldest
}

// countBySize returns how many blocks of each size some operations allocate, without single numbers.
func (h *history) countBySize(from, to int32) map[int64]int {
	counts := map[int64]int{}
	for op := from; op < to; op++ {
		if h.allocates(op) && h.size(op) > smallestBlock {
			counts[h.size(op)]++
		}
	}
	return counts
}
