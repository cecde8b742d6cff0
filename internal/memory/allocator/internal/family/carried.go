package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/counttree"
)

// carriedBlocks counts the blocks that outlive the step which allocated them, by step, oldest first: weights,
// optimizer state, accumulated gradients, the last loss. Steps that left none are left out. Since frees name
// blocks by their rank, a recorded step can be used again wherever these counts are the same.
type carriedBlocks []int32

// carriedFree frees a block of an earlier step.
type carriedFree struct {
	// At is how many of the step's own operations come before it.
	At int `json:"at"`
	// Rank is how many of the carried blocks are newer.
	Rank int32 `json:"rank"`
}

// handover is what a step does to the newest counts of the carried blocks.
type handover struct {
	Before carriedBlocks `json:"before"`
	After  carriedBlocks `json:"after"`
}

// carriedState describes carried blocks by their counts. Of those that pile up, a whole row counts as one.
// It follows the blocks from step to step, at the cost of what each step changes.
type carriedState struct {
	// counts are the described counts, and starts the index in the carried blocks at which each begins.
	counts carriedBlocks
	starts []int
}

// describe returns the description of the blocks, of which the first counts are unchanged since the last call.
func (s *carriedState) describe(c carriedBlocks, unchanged int, piling []int32) string {
	kept, _ := slices.BinarySearch(s.starts, unchanged)
	s.counts = s.counts[:kept]
	s.starts = s.starts[:kept]
	for i := unchanged; i < len(c); i++ {
		continuesPile := i > 0 && c[i] == c[i-1] && slices.Contains(piling, c[i])
		if !continuesPile {
			s.counts = append(s.counts, c[i])
			s.starts = append(s.starts, i)
		}
	}
	return fmt.Sprint(s.counts)
}

func (c carriedBlocks) sum() (blocks int64) {
	for _, count := range c {
		blocks += int64(count)
	}
	return blocks
}

func (c carriedBlocks) isValid() bool {
	return len(c) == 0 || (slices.Min(c) > 0 && c.sum() <= maxSteps)
}

// allowsFrees reports whether each free names one of these blocks.
func (c carriedBlocks) allowsFrees(frees []carriedFree) bool {
	left := c.sum()
	for _, free := range frees {
		if free.Rank < 0 || int64(free.Rank) >= left {
			return false
		}
		left--
	}
	return true
}

func (c carriedBlocks) allows(h handover) bool {
	return len(h.Before) <= len(c) && slices.Equal(c[len(c)-len(h.Before):], h.Before)
}

// apply returns the counts after a step. It may overwrite c.
func (c carriedBlocks) apply(h handover) carriedBlocks {
	return append(c[:len(c)-len(h.Before)], h.After...)
}

// findHandover returns the handover of a step that frees these blocks, and leaves so many of its own.
func (c carriedBlocks) findHandover(frees []carriedFree, survivors int32) handover {
	reach := 0 // the frees name only so many of the newest blocks
	for i, f := range frees {
		reach = max(reach, int(f.Rank)+i+1)
	}
	var newestFirst carriedBlocks
	for i := len(c) - 1; i >= 0 && reach > 0; i-- {
		newestFirst = append(newestFirst, c[i])
		reach -= int(c[i])
	}
	left := counttree.New(newestFirst)
	touched := 0
	for _, f := range frees {
		i := left.Take(f.Rank)
		newestFirst[i]--
		touched = max(touched, i+1)
	}
	newestFirst = newestFirst[:touched]
	slices.Reverse(newestFirst)
	after := slices.DeleteFunc(append(newestFirst[:len(newestFirst):len(newestFirst)], survivors),
		func(count int32) bool { return count == 0 })
	return handover{Before: slices.Clone(c[len(c)-len(newestFirst):]), After: after}
}

// separateCarried returns the operations from one index up to another without the frees of earlier blocks, those
// frees, and how many of its own blocks are left. It refuses frees that wait for a stream beyond the end.
func (s *specimen) separateCarried(from, to int) (own specimen, frees []carriedFree, survivors int32, _ error) {
	own = specimen{streams: s.streams, steps: make([]step, 0, to-from), sizes: make([]int64, 0, to-from)}
	waiting := 0
	for i, op := range s.steps[from:to] {
		switch {
		case op.Kind == caching.OpAlloc:
			survivors++
		case op.Kind == caching.OpFree && op.Arg >= survivors:
			frees = append(frees, carriedFree{len(own.steps), op.Arg - survivors})
			continue
		case op.Kind == caching.OpFree:
			survivors--
		case op.Kind == caching.OpFreeDeferred && op.Arg >= survivors:
			return own, nil, 0, errNoPasses
		case op.Kind == caching.OpFreeDeferred:
			survivors--
			waiting++
		case op.Kind == caching.OpComplete:
			waiting--
		}
		own.steps = append(own.steps, op)
		own.sizes = append(own.sizes, s.sizes[from+i])
	}
	if waiting != 0 {
		return own, nil, 0, errNoPasses
	}
	return own, frees, survivors, nil
}
