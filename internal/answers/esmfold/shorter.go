package esmfold

import (
	"maps"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// BoundExcess returns a function that bounds how much more memory a smaller input may need than the largest input. It
// returns nil unless the job is ESMFold with chunking and without expandable segments. There, fragmentation makes a few
// lengths need up to two more pair-representation tensors. That bound was observed in simulations; finding those
// lengths would take a simulation of each.
func BoundExcess(largest answer.Asked, settings allocator.Settings) func(length, batch int) proto.Bytes {
	if largest.ChunkSize == 0 || largest.Workload != workloads.ESMFold || settings.Expandable {
		return nil
	}
	params := maps.Clone(largest.Params)
	delete(params, "convert") // measure the peak of the forward pass, not that of casting the weights on the GPU
	model, err := workloads.Open(largest.Workload, params)
	if err != nil {
		return nil
	}
	const pairBytes = 128 * 4 // each pair of residues has 128 channels of float32
	room := model.PeakAllocated(largest.SeqLen, largest.Batch, largest.ChunkSize)
	if loaded, err := workloads.Open(largest.Workload, largest.Params); err == nil {
		// Casting to 16 bits on the GPU may set a higher peak than the forward pass. Up to 4/5 of that peak is available to
		// tensors, since fragmentation adds up to a quarter to them.
		room = max(room, loaded.PeakAllocated(1, 1, 0)/5*4)
	}
	return func(length, batch int) proto.Bytes {
		return model.PeakAllocated(length, batch, largest.ChunkSize) + 2*pairBytes*proto.Bytes(batch*length*length) - room
	}
}
