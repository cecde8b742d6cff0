package family

import (
	"math"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// allocation is one block of a run, described so that it can be recognized in a
// run of another size.
type allocation struct {
	size     int64
	logSize  float64
	from, to int32 // the steps that allocate and free it; to is past the end if none does
	// pattern encodes its stream, the frees just before it and its lifetime, all
	// counted without workspaces.
	pattern uint32
	// workspaces are those allocated between this block and the next tensor.
	workspaces []int32
}

// longLived is the lifetime, in allocations, from which on all lifetimes count as equal.
const longLived = 7

// findFrees returns, for each step that allocates, the step that frees the
// block, or len(steps).
func findFrees(steps []step) ([]int32, error) {
	b := caching.NewBuilder(nil, nil, len(steps))
	for _, s := range steps {
		if !b.Add(s, 0) {
			return nil, errBroken
		}
		if b.TooCostly() {
			return nil, caching.ErrTooMuchWork
		}
	}
	return caching.FreedAt(b.Draft()), nil
}

// isWorkspace reports whether the block allocated at step i looks like a kernel's
// scratch memory: it is freed at once, or encloses just one block that is.
func isWorkspace(freed []int32, i int) bool {
	end := int(freed[i])
	return end < len(freed) && (end == i+1 || end == i+3 && int(freed[i+1]) == i+2)
}

// listTensors returns the allocations that are not workspaces. Kernels are chosen
// by size, so workspaces come and go between runs while the tensors stay.
func listTensors(steps []step, sizes []int64) ([]allocation, error) {
	freed, err := findFrees(steps)
	if err != nil {
		return nil, err
	}
	tensors := make([]allocation, 0, len(steps)/2)
	freesTensor := make([]int32, len(steps)+1) // by step: the tensor's index plus one
	frees := uint32(0)
	for i, s := range steps {
		switch {
		case freesTensor[i] > 0:
			lifetime := min(len(tensors)-int(freesTensor[i]), longLived)
			tensors[freesTensor[i]-1].pattern |= uint32(longLived - lifetime)
			frees++
		case s.Kind != caching.OpAlloc:
		case isWorkspace(freed, i) && len(tensors) > 0:
			last := &tensors[len(tensors)-1]
			last.workspaces = append(last.workspaces, int32(i))
		default:
			tensors = append(tensors, allocation{size: sizes[i], logSize: math.Log(float64(sizes[i])),
				from: int32(i), to: freed[i], pattern: uint32(s.Arg)<<8 | min(frees, 15)<<4})
			freesTensor[freed[i]], frees = int32(len(tensors)), 0
		}
	}
	return tensors, nil
}

// sumLive returns, for the moment at which each tensor is allocated, the sum of
// weight over the tensors that are alive.
func sumLive(tensors []allocation, weight func(i int) int64) []int64 {
	if len(tensors) == 0 {
		return nil
	}
	last := tensors[len(tensors)-1].from
	released, sums := make([]int64, last+2), make([]int64, len(tensors))
	live, at := int64(0), int32(0)
	for i, t := range tensors {
		for ; at < t.from; at++ {
			live -= released[at]
		}
		w := weight(i)
		live += w
		released[min(t.to, last+1)] += w
		sums[i] = live
	}
	return sums
}
