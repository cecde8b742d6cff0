package quota

import (
	"sort"

	"github.com/oomfleet/oomfleet/internal/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// findCovered returns Largest.CoversUpTo for the longest length; nil unless the job is
// ESMFold in chunks without expandable segments.
//
// With chunks, scattered lengths of ESMFold have a fail band up to two pair tensors above
// their usual boundary. Finding them would take a sweep of every length, so this returns the
// longest length whose tensors leave that much room.
func (f *finder) findCovered(longest int) *int {
	if r, _ := f.scope.reading(); f.axis != "seq_len" || f.q.ChunkSize == 0 || f.q.Workload != workloads.ESMFold || r.Settings.Expandable {
		return nil
	}
	model, err := workloads.Open(f.q.Workload, f.ask(longest).Params)
	if err != nil {
		return nil
	}
	const pairBytes = 128 * 4 // channels of float32
	room := model.PeakAllocated(longest, f.q.Batch, f.q.ChunkSize)
	return new(sort.Search(longest, func(i int) bool {
		length := i + 1
		return model.PeakAllocated(length, f.q.Batch, f.q.ChunkSize)+2*pairBytes*proto.Bytes(f.q.Batch*length*length) > room
	}))
}
