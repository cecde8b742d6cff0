package predict

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/envelope"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// checkedCells is how many swept cells of a group a memory model is compared with.
	checkedCells = 8
	// A model is used if it gives these cells' boundaries at most this much too low or too high.
	// It may be higher because a bisection can end below a fail band.
	mostTooLow, mostTooHigh = 0.005, 0.03
	// sampledQuotas is how many quotas are tried for a cell under max_split_size_mb, where an exact search
	// takes hundreds or thousands. For ESMFold that missed fail bands up to 1.1 % higher, which the margins cover.
	sampledQuotas = 10
)

// memoryModel is a model with the cells that it may be asked for.
type memoryModel struct {
	digest proto.Digest
	family *allocator.Family
	covers func(proto.Cell) bool
}

// fitLimits returns the formulas for cap and reserve. An error means that the store could not be read.
func (pr *Predictor) fitLimits(ctx context.Context, f plan.Fit) (items []proto.Coefficients, err error) {
	cell := f.Records[0].Cell
	cell.QuotaKind, cell.Step = proto.QuotaAllocator, proto.DefaultStep
	g := describeGroup(f)
	models, err := pr.findModels(ctx, f.Key.Origin, cell)
	if err != nil {
		return nil, err
	}
	cell.Torch = f.Group.Torch // for its allocator's tie rules
	models = slices.DeleteFunc(models, func(m memoryModel) bool { return !pr.agrees(ctx, m, cell, g.Swept) })
	g.Replay = func(seqLen, batch int) proto.Bytes {
		for _, m := range models {
			if boundary := pr.replayCell(ctx, m, sized(cell, seqLen, batch), countQuotas(cell)); boundary > 0 {
				return boundary
			}
		}
		return 0
	}
	if len(models) == 0 {
		g.Replay = nil
	}
	for _, formula := range envelope.Fit(g) {
		c := formula.Coefficients
		c.Group, c.QuotaKind, c.Origin = f.Group, f.Key.QuotaKind, f.Key.Origin
		if c.Model, err = json.Marshal(proto.LimitModel{Margins: formula.Margins, Inputs: f.Inputs}); err != nil {
			return nil, fmt.Errorf("encode the formula for the %s: %w", c.Target, err)
		}
		items = append(items, c)
	}
	return items, ctx.Err()
}

// describeGroup takes for each cell the larger of what probes found and what replay predicted.
func describeGroup(f plan.Fit) (g envelope.Group) {
	for _, rec := range f.Records {
		if !plan.HasBoundary(rec) {
			continue
		}
		boundary := rec.Settled.Boundary.Boundary
		if rec.Prediction != nil {
			boundary = max(boundary, rec.Prediction.Boundary.Boundary)
		}
		if rec.Cell.QuotaKind != proto.QuotaAllocator {
			boundary = max(proto.DefaultStep, boundary-outsideOf(rec))
		}
		g.Swept = append(g.Swept, envelope.Cell{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch, Boundary: boundary})
	}
	weights, outside := fixedMemory(f)
	if g.Fixed = weights; outside > 0 {
		g.Outside = &outside
	}
	g.Cell = f.Records[0].Cell
	return g
}

// countQuotas returns how many quotas replayCell tries for a cell. Garbage collection makes
// fail bands far above the lowest pass, so there all are tried if that is affordable.
func countQuotas(cell proto.Cell) int {
	if settings := settingsOf(cell); settings.MaxSplit > 0 && (settings.GCThreshold == 0 || settings.Expandable) {
		return sampledQuotas
	}
	return 0
}

// settingsOf ignores settings that are not modelled: nothing is replayed under them.
func settingsOf(cell proto.Cell) allocator.Settings {
	settings, _ := allocator.SettingsFromEnv(cell.AllocatorEnv())
	return settings
}

func sized(cell proto.Cell, seqLen, batch int) proto.Cell {
	cell.SeqLen, cell.Batch = seqLen, batch
	return cell
}

// fixedMemory returns the smallest weights and the most memory outside the allocator among a fit's recordings; 0 is not known.
func fixedMemory(f plan.Fit) (weights, outside proto.Bytes) {
	for _, rec := range slices.Concat(f.Records, f.Related) {
		if run := rec.Recording(); run != nil {
			outside = max(outside, outsideOf(rec))
			if w := proto.Bytes(metered(run.Meters.Weights)); w > 0 && (weights == 0 || w < weights) {
				weights = w
			}
		}
	}
	return weights, outside
}

// outsideOf returns what a recorded cell's process held beside the allocator; 0 is not known.
func outsideOf(rec *registry.Record) proto.Bytes {
	m := rec.Recording().Meters
	if m.ProcessPeak == nil || m.PeakReserved == nil {
		return 0
	}
	return max(0, *m.ProcessPeak-*m.PeakReserved)
}

// findModels returns the fleet's memory models for a group's cell, and then the built-in one of ESMFold.
func (pr *Predictor) findModels(ctx context.Context, origin proto.Origin, cell proto.Cell) (models []memoryModel, err error) {
	programs := pr.Registry.View().Programs
	for _, cell.Batch = range []int{1, 2} {
		single, p := cell.Batch == 1, programs[registry.FamilyOf(origin, cell)]
		if !p.Usable() {
			continue
		}
		family, err := pr.programs.Family(ctx, pr.Traces, p.Digest)
		switch {
		case errors.Is(err, trace.ErrNotFound), errors.Is(err, trace.ErrCorrupt), errors.Is(err, ErrUnreadable):
			continue
		case err != nil:
			return nil, fmt.Errorf("read memory model %s: %w", p.Digest, err)
		}
		models = append(models, memoryModel{p.Digest, family, func(c proto.Cell) bool { return single == (c.Batch == 1) && p.Covers(c) }})
	}
	if m, err := workloads.Open(cell.Workload.Name, cell.Workload.Params); err == nil && m.Workload == workloads.ESMFold {
		models = append(models, memoryModel{m.Digest(), m.Family(), func(c proto.Cell) bool { return m.Doubt(c.SeqLen, c.Batch, c.ChunkSize) == "" }})
	}
	return models, nil
}

// agrees reports whether a model predicts swept cells, and predicts them right.
func (pr *Predictor) agrees(ctx context.Context, m memoryModel, cell proto.Cell, swept []envelope.Cell) bool {
	swept = slices.DeleteFunc(slices.Clone(swept), func(c envelope.Cell) bool {
		return !m.covers(sized(cell, c.SeqLen, c.Batch))
	})
	n, compared := min(len(swept), checkedCells), false
	for i := range n {
		c := swept[i*(len(swept)-1)/max(1, n-1)]
		at := sized(cell, c.SeqLen, c.Batch)
		ratio := float64(pr.replayCell(ctx, m, at, countQuotas(cell))) / float64(c.Boundary)
		if ratio < 1-mostTooLow { // a few quotas may have missed a fail band
			ratio = float64(pr.replayCell(ctx, m, at, 0)) / float64(c.Boundary)
		}
		if ratio != 0 && (ratio < 1-mostTooLow || ratio > 1+mostTooHigh) {
			return false
		}
		compared = compared || ratio != 0
	}
	return compared
}

// replayCell returns a model's boundary for a cell, or 0 if it has none. It tries about so many quotas, or all for 0.
// Answers are kept, since other drivers ask the same.
func (pr *Predictor) replayCell(ctx context.Context, m memoryModel, cell proto.Cell, quotas int) proto.Bytes {
	q := replay.Question{Cell: cell, Ties: allocator.TieRulesOf(cell.Torch), Step: cell.Step, Shortcuts: replay.Shortcuts{EdgesOnly: true, Replays: quotas}}
	key, modelled := q.Key(replay.Source{Digest: m.digest, SeqLen: cell.SeqLen, Batch: cell.Batch, ChunkSize: cell.ChunkSize})
	if !modelled || !m.covers(cell) || ctx.Err() != nil {
		return 0
	}
	p, known := pr.gridAnswers.Known(key)
	if !known {
		select {
		case pr.room <- struct{}{}:
			defer func() { <-pr.room }()
		case <-ctx.Done():
			return 0
		}
		program, err := programFor(ctx, m.family, cell)
		if err != nil {
			return 0
		}
		if p, err = replay.Predict(program, q, func() bool { return ctx.Err() != nil }); err != nil {
			return 0
		}
		pr.gridAnswers.Keep(key, p)
	}
	return p.Boundary.Boundary
}
