package predict

import (
	"cmp"
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/envelope"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// trustedModels are the memory models that predict a group's swept cells. The first that covers a size answers for it.
type trustedModels struct {
	list     []model.Model
	replayer model.Replayer
	// cell gives the group's chunk size, allocator settings and torch version.
	cell proto.Cell
}

// findTrustedModels tries the fleet's models of a group, and then the built-in one of ESMFold.
func (pr *Predictor) findTrustedModels(ctx context.Context, f plan.Fit, swept []envelope.Cell) (trustedModels, error) {
	t := trustedModels{cell: f.Records[0].Cell,
		replayer: model.Replayer{Answers: pr.gridAnswers, Slots: pr.room, Stop: stopOf(ctx)}}
	programs := pr.Registry.View().Programs
	for _, t.cell.Batch = range []int{1, 2} {
		single, p := t.cell.Batch == 1, programs[registry.FamilyOf(f.Key.Origin, t.cell)]
		if !p.Usable() {
			continue
		}
		switch m, err := pr.readModel(ctx, p.Digest); {
		case isUnusable(err):
		case err != nil:
			return t, err
		case len(t.list) > 0 && t.list[0].Digest == p.Digest: // one model for all batch sizes
			t.list[0].Covers = p.Covers
		default:
			m.Covers = func(c proto.Cell) bool { return single == (c.Batch == 1) && p.Covers(c) }
			t.list = append(t.list, m)
		}
	}
	if w, err := workloads.Open(t.cell.Workload.Name, t.cell.Workload.Params); err == nil && w.Workload == workloads.ESMFold {
		t.list = append(t.list, model.BuiltIn(w))
	}
	t.cell.Torch = f.Group.Torch // for its allocator's tie rules
	seen := make([]model.Seen, len(swept))
	for i, c := range swept {
		seen[i] = model.Seen(c)
	}
	t.list = slices.DeleteFunc(t.list, func(m model.Model) bool { return !t.replayer.Trusts(m, t.cell, seen) })
	return t, nil
}

// boundary returns the boundary that the models predict for a size, or 0 if none covers it.
func (t trustedModels) boundary(seqLen, batch int) proto.Bytes {
	t.cell.SeqLen, t.cell.Batch = seqLen, batch
	for _, m := range t.list {
		if boundary := t.replayer.Boundary(m, t.cell); boundary > 0 {
			return boundary
		}
	}
	return 0
}

func (t trustedModels) digests() (digests []proto.Digest) {
	for _, m := range t.list {
		digests = append(digests, m.Digest)
	}
	return digests
}

// describe adds to a group what the models know: how to replay a size, and how the job's tensors grow.
func (t trustedModels) describe(g *envelope.Group) {
	if len(t.list) == 0 {
		return
	}
	g.Replay = t.boundary
	largest := slices.MaxFunc(g.Swept, func(a, b envelope.Cell) int { return cmp.Compare(a.Boundary, b.Boundary) })
	size := model.Size{SeqLen: largest.SeqLen, Batch: largest.Batch, Chunk: t.cell.ChunkSize}
	for _, m := range t.list {
		if fixed, power, err := m.Growth(size); err == nil {
			unrecorded := size // which has more scenarios to replay
			unrecorded.SeqLen--
			g.Fixed, g.MaxPower, g.Events = cmp.Or(fixed, g.Fixed), power, max(m.Events(size), m.Events(unrecorded))
			return
		}
	}
}

// gaps returns sizes between recordings whose allocations differ, the most uncertain first.
func (t trustedModels) gaps() (sizes []checkruns.Size) {
	for _, m := range t.list {
		for _, gap := range m.Gaps() {
			if s := gap.Middle(); s.Chunk == t.cell.ChunkSize {
				sizes = append(sizes, checkruns.Size{SeqLen: s.SeqLen, Batch: s.Batch})
			}
		}
	}
	return sizes
}
