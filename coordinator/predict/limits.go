package predict

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/envelope"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fitLimits returns the formulas for cap and reserve, and the check runs that test them next.
// An error means that the store could not be read.
func (pr *Predictor) fitLimits(ctx context.Context, f plan.Fit) (items []proto.Coefficients, checks []registry.AddCheck, err error) {
	g := describeGroup(f)
	models, err := pr.findTrustedModels(ctx, f, g.Swept)
	if err != nil {
		return nil, nil, err
	}
	checker := newChecker(f, models)
	models.describe(&g)
	g.MissShare = checker.missShare()
	if g.Draft = f.Sweep != nil; g.Draft { // check runs change the model, so the costly fit comes after the last of them
		if items, err = encodeFormulas(envelope.Fit(g), checker); err != nil {
			return nil, nil, err
		}
		if checks = checker.nextRound(items); len(checks) > 0 {
			return items, checks, ctx.Err()
		}
	}
	g.Draft = false
	items, err = encodeFormulas(envelope.Fit(g), checker)
	return items, nil, cmp.Or(err, ctx.Err())
}

// encodeFormulas returns formulas as the registry stores them, with their group and how they were checked.
func encodeFormulas(formulas []envelope.Formula, checker checker) (items []proto.Coefficients, err error) {
	f := checker.Fit
	for _, formula := range formulas {
		var checked proto.Checked
		if wasChecked(f, formula.Domain) {
			checked = checker.count()
		}
		checked.Replays = formula.Replays
		c := formula.Coefficients
		c.Group, c.QuotaKind, c.Origin = f.Group, f.Key.QuotaKind, f.Key.Origin
		c.Model, err = json.Marshal(proto.LimitModel{Margins: formula.Margins, Inputs: f.Inputs, Checked: &checked,
			Trusted: checker.models.digests(), MissShare: checker.missShare()})
		if err != nil {
			return nil, fmt.Errorf("encode the formula for the %s: %w", c.Target, err)
		}
		items = append(items, c)
	}
	return items, nil
}

// wasChecked reports whether a domain lies in the range of the sweeps that had check runs. A sweep without any can widen a group.
func wasChecked(f plan.Fit, d proto.Domain) bool {
	reaches := func(end func(proto.Cell) bool) bool {
		return slices.ContainsFunc(f.Records, func(rec *registry.Record) bool { return rec.Search.Checks > 0 && end(rec.Cell) })
	}
	return reaches(func(c proto.Cell) bool { return c.SeqLen <= d.SeqLen[0] }) && reaches(func(c proto.Cell) bool { return c.SeqLen >= d.SeqLen[1] }) &&
		reaches(func(c proto.Cell) bool { return c.Batch <= d.Batch[0] }) && reaches(func(c proto.Cell) bool { return c.Batch >= d.Batch[1] })
}

// describeGroup collects what the fleet has seen of a group's sizes, in terms of the allocator's cap.
func describeGroup(f plan.Fit) envelope.Group {
	g := envelope.Group{Cell: f.Records[0].Cell}
	for _, rec := range slices.Concat(f.Records, f.Checks, f.Failed) {
		need := rec.LeastNeed()
		if p := rec.Prediction; p != nil && plan.HasBoundary(rec) {
			need = max(need, p.Boundary.Boundary) // a bisection can end below a fail band that replay knows
		}
		cell := envelope.Cell{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch, Boundary: allocatorNeed(f, rec, need)}
		switch {
		case need == 0:
		case !plan.HasBoundary(rec):
			cell.Boundary -= proto.DefaultStep
			g.Failed = append(g.Failed, cell)
		case rec.IsCheck():
			g.Checks = append(g.Checks, cell)
		default:
			g.Swept = append(g.Swept, cell)
		}
	}
	weights, outside := fixedMemory(f)
	if g.Fixed = weights; outside > 0 {
		g.Outside = &outside
	}
	return g
}

// allocatorNeed returns the allocator's part of an amount of a cell's quota kind.
func allocatorNeed(f plan.Fit, rec *registry.Record, need proto.Bytes) proto.Bytes {
	switch {
	case rec.Cell.QuotaKind == proto.QuotaAllocator:
		return need
	case rec.Recording() != nil:
		return max(proto.DefaultStep, need-outsideOf(rec))
	}
	_, outside := fixedMemory(f)
	return max(proto.DefaultStep, need-outside)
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
	outside, _ := rec.Recording().Meters.OutsideAllocator()
	return outside
}
