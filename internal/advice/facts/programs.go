package facts

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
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

// ListPrograms returns the stored memory models for a batch size: first those of matrices that named the job's
// version of torch, and then that of the other matrices.
func (k *Knowledge) ListPrograms(batch int) (programs []*Program) {
	cell := k.CellAt(Size{SeqLen: 1, Batch: batch})
	for _, stack := range append(slices.Clip(k.Stacks), Stack{}) {
		cell.Torch = stack.Torch
		cell.CUDA = stack.CUDA
		p := k.findProgram(cell)
		hasTorch := stack.Torch == "" || k.UsesTorch(stack.Torch)
		if p != nil && hasTorch && !slices.Contains(programs, p) {
			programs = append(programs, p)
		}
	}
	return programs
}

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

// FindProgramWithJumps returns a job's memory model if it has any, or else nil. It serves all batch sizes. There are
// several models if some matrices name the version of torch. Check runs go into only one of them, and could never
// narrow the gaps of another, so it is the one that was stored last.
func (k *Knowledge) FindProgramWithJumps() *Program {
	hasJumps := func(p *Program) bool { return p.Usable() && !p.Jumps.IsZero() }
	programs := k.ListPrograms(1)
	if k.isUnnamedOfOtherTorch() {
		unnamed := k.findProgram(k.CellAt(Size{SeqLen: 1, Batch: 1}))
		isNamed := func(p *Program) bool { return p != unnamed && p.Usable() }
		if slices.ContainsFunc(programs, isNamed) {
			programs = lists.Keep(programs, isNamed)
		}
	}
	programs = lists.Keep(programs, hasJumps)
	if len(programs) == 0 {
		return nil
	}
	return slices.MaxFunc(programs, func(a, b *Program) int { return cmp.Compare(a.Index, b.Index) })
}

// isUnnamedOfOtherTorch reports whether no cell that leaves the version open was recorded under the job's torch.
func (k *Knowledge) isUnnamedOfOtherTorch() bool {
	isUnnamed := func(t *Traits) bool { return t.IsRecorded && !t.NamesTorch && k.MatchesTorch(t) }
	return k.HasOwnTorch && !k.Cells.Overview().Any(isUnnamed)
}

// MayHaveLostPrograms reports whether anything was ever taken out of the registry. Until then, a job that has no memory
// model never had one.
func (k *Knowledge) MayHaveLostPrograms() bool { return k.reader.HasRemovedSince(0) }
