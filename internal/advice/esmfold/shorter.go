package esmfold

import (
	"maps"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// BoundExcess returns a function that bounds how much more memory a smaller input may need than the largest one. It
// returns nil unless the job is ESMFold in chunks without expandable segments. With chunks, scattered lengths have a
// fail band up to two pair tensors above their usual boundary. That bound was observed in replays; finding those lengths
// would take a replay of each.
func BoundExcess(largest answer.Asked, settings allocator.Settings) func(length, batch int) proto.Bytes {
	if largest.ChunkSize == 0 || largest.Workload != workloads.ESMFold || settings.Expandable {
		return nil
	}
	params := map[string]string{}
	maps.Copy(params, largest.Params)
	delete(params, "convert") // without convert, the peak is that of the forward pass and not that of loading
	model, err := workloads.Open(largest.Workload, params)
	if err != nil {
		return nil
	}
	const pairBytes = 128 * 4 // each pair of residues has 128 channels of float32
	room := model.PeakAllocated(largest.SeqLen, largest.Batch, largest.ChunkSize)
	if loaded, err := workloads.Open(largest.Workload, largest.Params); err == nil {
		// Halving on the GPU may leave room: a forward pass needs up to a quarter more than its tensors.
		room = max(room, loaded.PeakAllocated(1, 1, 0)/5*4)
	}
	return func(length, batch int) proto.Bytes {
		return model.PeakAllocated(length, batch, largest.ChunkSize) + 2*pairBytes*proto.Bytes(batch*length*length) - room
	}
}
