package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Program is a stored memory model, or the reason why a job's recordings gave none. It is a plain value that refers to
// no run, so the later steps get it as it is stored.
type Program = registry.Program

// CellAt returns the job's cell for a size.
func (k *Knowledge) CellAt(size Size) proto.Cell {
	g := k.Group
	return proto.Cell{
		Workload:  g.Workload,
		GPU:       g.GPU,
		Driver:    g.Driver,
		SeqLen:    size.SeqLen,
		Batch:     size.Batch,
		ChunkSize: g.ChunkSize,
		Env:       k.Env,
		QuotaKind: k.Kind,
		Step:      proto.DefaultStep,
	}
}

// FindProgram returns the stored memory model for a batch size under MeasuredTorch, or nil. That of the family which
// names the version has all of its recordings. Without one, that of the other cells counts if it was made under it.
func (k *Knowledge) FindProgram(batch int) *Program {
	unnamed := k.CellAt(Size{SeqLen: 1, Batch: batch})
	for _, stack := range k.Stacks {
		named := unnamed
		named.Torch = stack.Torch
		named.CUDA = stack.CUDA
		if stack.Torch == "" || stack.Torch != k.MeasuredTorch {
			continue
		}
		if p := k.findProgram(named); p != nil {
			return p
		}
	}
	if p := k.findProgram(unnamed); p != nil && k.isOfMeasuredTorch(p) {
		return p
	}
	return nil
}

// isOfMeasuredTorch reports whether a memory model was made from recordings under that version.
func (k *Knowledge) isOfMeasuredTorch(p *Program) bool {
	if !k.HasRecordedOtherTorch() {
		return true
	}
	isOwn := func(t *Traits) bool { return t.hasTrace && t.Torch == k.MeasuredTorch }
	for f := range k.Cells.Select(Filter{Domain: Everywhere(), Test: isOwn}) {
		if _, isInput := slices.BinarySearch(p.Inputs, f.Recording.Trace); isInput {
			return true
		}
	}
	return false
}

// HasRecordedOtherTorch reports whether a cell was recorded under another version than MeasuredTorch.
func (k *Knowledge) HasRecordedOtherTorch() bool { return k.HasRecordedBesides(k.MeasuredTorch) }

// findProgram returns that of a cell's family, or nil. One that serves all batch sizes is stored twice, and is stale
// if a run has contradicted either copy. If it has jumps, the newer copy counts, so that all sizes have the same.
func (k *Knowledge) findProgram(cell proto.Cell) *Program {
	own := k.reader.View.Programs[registry.FamilyOf(k.Origin, cell)]
	if !own.Usable() {
		return own
	}
	if cell.Batch == 1 {
		cell.Batch = 2
	} else {
		cell.Batch = 1
	}
	twin := k.reader.View.Programs[registry.FamilyOf(k.Origin, cell)]
	if twin != nil && twin.Digest == own.Digest && !twin.Usable() {
		return twin
	}
	isBeingReplaced := twin.Usable() && twin.Index > own.Index && twin.Digest != own.Digest
	if isBeingReplaced && !(twin.Jumps.IsZero() && own.Jumps.IsZero()) {
		return twin
	}
	return own
}

// Jumps returns those in the job's memory model.
func (k *Knowledge) Jumps() jumps.Map {
	if p := k.FindProgramWithJumps(); p != nil {
		return p.Jumps
	}
	return jumps.Map{}
}

// FindProgramWithJumps returns a job's memory model if it has any, or else nil. It serves all batch sizes.
func (k *Knowledge) FindProgramWithJumps() *Program {
	if p := k.FindProgram(1); p.Usable() && !p.Jumps.IsZero() {
		return p
	}
	return nil
}

// ListModelDigests returns those of the job's usable memory models, first that for single inputs.
func (k *Knowledge) ListModelDigests() (digests []proto.Digest) {
	for _, p := range []*Program{k.FindProgram(1), k.FindProgram(2)} {
		if p.Usable() {
			digests = lists.AddNew(digests, p.Digest)
		}
	}
	return digests
}
