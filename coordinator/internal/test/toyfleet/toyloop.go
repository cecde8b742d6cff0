package toyfleet

import (
	"math/rand/v2"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// DrawLoop returns the allocations of a process that loads the weights once, and then takes some inputs in a random
// order. It frees the tensors of each before the next.
func (m Model) DrawLoop(sizes []facts.Size, noise proto.Bytes, orders *rand.Rand) (loop []allocator.Event) {
	for _, i := range orders.Perm(len(sizes)) {
		run := m.Allocations(proto.Cell{SeqLen: sizes[i].SeqLen, Batch: sizes[i].Batch}, noise)
		weights := run[0]
		tensors := run[1:]
		if loop == nil {
			loop = append(loop, weights)
		}
		loop = append(loop, tensors...)
		loop = append(loop, freeTheRest(tensors)...)
	}
	return loop
}

// freeTheRest returns the events that free what is still allocated after some others.
func freeTheRest(events []allocator.Event) (frees []allocator.Event) {
	for _, event := range events {
		isItsFree := func(e allocator.Event) bool { return e.Addr == event.Addr && e.Action != allocator.Alloc }
		if slices.ContainsFunc(events, isItsFree) {
			continue
		}
		for _, event.Action = range []allocator.Action{allocator.FreeRequested, allocator.FreeCompleted} {
			frees = append(frees, event)
		}
	}
	return frees
}
