package evidence

import (
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// findFamily returns the trusted memory model that covers a size, with its allocations read, or nil.
func (g Group) findFamily(seqLen, batch int) *allocator.Family {
	cell := g.in.scope.cell(g.in.q)
	cell.SeqLen = seqLen
	cell.Batch = batch
	model := g.in.findModel(cell)
	switch {
	case model == nil || g.in.scope.learned.outdone():
		return nil
	case model.Load == nil:
		return model.Family
	}
	family, err := model.Load()
	if err != nil {
		return nil
	}
	return family
}

// PredictPeaks returns the allocated and the reserved peak of a run without a cap. Both are 0 unless a trusted
// memory model covers the size.
func (g Group) PredictPeaks(seqLen, batch int) (allocated, reserved proto.Bytes) {
	family := g.findFamily(seqLen, batch)
	if family == nil {
		return 0, 0
	}
	program, err := family.At(seqLen, batch, g.in.q.ChunkSize)
	if err != nil {
		return 0, 0
	}
	result := program.Replay(g.in.scope.settings.Settings, allocator.ReplayOptions{Stop: g.in.Stop})
	if result.Stopped {
		return 0, 0
	}
	allocated = proto.Bytes(result.PeakAllocated)
	return allocated, g.in.peakOnCard(proto.Bytes(result.PeakReserved), allocated)
}

// peakOnCard lowers a predicted peak to what the job's card can hold, but not below what the job needs.
func (in *query) peakOnCard(peak, need proto.Bytes) proto.Bytes {
	return replay.PeakOnCard(peak, need, in.findTarget().usable-in.outside.most)
}

// FixedAtPeak returns the tensors at a run's peak that do not grow with the input. It is 0 unless a trusted memory
// model covers the size.
func (g Group) FixedAtPeak(seqLen, batch int) proto.Bytes {
	family := g.findFamily(seqLen, batch)
	if family == nil {
		return 0
	}
	fixed, _, _ := family.Growth(seqLen, batch, g.in.q.ChunkSize) // 0 after an error
	return proto.Bytes(fixed)
}
