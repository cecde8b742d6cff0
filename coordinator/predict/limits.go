package predict

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/internal/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// draftInputs is added to the inputs of a draft that the full fit follows, so that the planner still finds that due.
const draftInputs = "-draft"

// fitLimits calls commit with the formulas for cap and reserve, and the check runs that test them next. Check runs
// change the memory model, so the formulas are a quick draft until the last of them. If the full fit is slow, a draft
// is committed before it too. The error is that of commit, or means that the store could not be read.
func (pr *Predictor) fitLimits(ctx context.Context, f plan.Fit, commit func([]proto.Coefficients, []registry.AddCheck) error) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	answers, ok := pr.openFleet(ctx, abort).OpenGroup(f.Key, f.Group)
	if !ok {
		return errors.New("the group's cells were retracted meanwhile")
	}
	growth := answers.Growth()
	g := envelope.Group{Cell: f.Records[0].Cell, Find: answers.Evidence, Stop: stopOf(ctx), Holes: answers.Holes(),
		Fixed: growth.Fixed, MaxPower: growth.MaxPower, Events: growth.Events()}
	for i, rec := range slices.Concat(f.Records, f.Checks, f.Failed, f.Related) {
		if i < len(f.Records) && plan.HasBoundary(rec) {
			g.Swept = append(g.Swept, sizeOf(rec))
		} else {
			g.Others = append(g.Others, sizeOf(rec))
		}
	}
	publish := func(formulas []envelope.Formula, inputs string, checks []registry.AddCheck) error {
		items, err := describeLimits(f, answers, formulas, inputs)
		if err = cmp.Or(context.Cause(ctx), err); err != nil {
			return fmt.Errorf("fit cap and reserve: %w", err)
		}
		return commit(items, checks)
	}
	quick := g
	quick.Draft = true
	draft := sync.OnceValue(func() []envelope.Formula { return envelope.Fit(quick) })
	if f.Sweep != nil {
		if checks := planChecks(f, answers, draft); len(checks) > 0 {
			return publish(draft(), f.Inputs, checks)
		}
	}
	if g.IsSlow() && needsDraft(pr.Registry.View().Coefficients[f.Key], f, answers) {
		if err := publish(draft(), f.Inputs+draftInputs, nil); err != nil {
			return err
		}
	}
	return publish(envelope.Fit(g), f.Inputs, nil)
}

// needsDraft reports whether the committed formulas lack a size that was run, or give one too little. Otherwise
// they serve better than a draft until the full fit is done.
func needsDraft(set *registry.CoefficientSet, f plan.Fit, answers evidence.Group) bool {
	return set == nil || slices.ContainsFunc(slices.Concat(f.Records, f.Checks, f.Failed), func(rec *registry.Record) bool {
		length, batch := rec.Cell.SeqLen, rec.Cell.Batch
		e, _ := answers.Evidence(length, batch, 0, false)
		sized := sizing.Size(e, cards.Card{})
		needs := map[string]proto.Bytes{proto.TargetCap: sized.Cap, proto.TargetReserve: sized.Reserve}
		for _, c := range set.Models {
			if c.Domain.Contains(length, batch) && c.Bytes(length, batch) >= needs[c.Target] {
				delete(needs, c.Target)
			}
		}
		return e.Boundary > 0 && needs[proto.TargetCap]+needs[proto.TargetReserve] > 0
	})
}

// describeLimits returns the formulas as they are stored.
func describeLimits(f plan.Fit, answers evidence.Group, formulas []envelope.Formula, inputs string) (items []proto.Coefficients, err error) {
	for _, formula := range formulas {
		c, checked := formula.Coefficients, answers.Checked(formula.Domain)
		if !wasChecked(f, formula.Domain) { // without runs, so that clients of version 0.5.0 do not take it for checked
			checked = &proto.Checked{Verdict: proto.CheckUntested}
		}
		checked.Replays = formula.Replays
		c.Group, c.QuotaKind, c.Origin = f.Group, f.Key.QuotaKind, f.Key.Origin
		model := proto.LimitModel{
			Margins: formula.Margins, Inputs: inputs, Checked: checked,
			MissShare: formula.MissShare, Draft: formula.Draft,
		}
		if c.Model, err = json.Marshal(model); err != nil {
			return nil, fmt.Errorf("encode the formula for the %s: %w", c.Target, err)
		}
		items = append(items, c)
	}
	return items, nil
}

// openFleet returns the source of the fleet's answers. It calls abort if the store cannot be read for now,
// because the answers would then rest on worse evidence than there is.
func (pr *Predictor) openFleet(ctx context.Context, abort context.CancelCauseFunc) *evidence.Fleet {
	watch := func(err error) error {
		if err != nil && !isLasting(err) {
			abort(err)
		}
		return err
	}
	library := evidence.Library{Answers: pr.gridAnswers,
		Family: func(digest proto.Digest) (*allocator.Family, error) {
			family, err := pr.programs.Family(ctx, pr.Traces, digest)
			return family, watch(err)
		},
		Recording: func(digest proto.Digest) (*allocator.Program, error) {
			program, err := pr.programs.Recording(ctx, pr.Traces, digest)
			return program, watch(err)
		}}
	return &evidence.Fleet{Data: evidence.Data{View: pr.Registry.View(), Library: library, Index: pr.index,
		Stop: stopOf(ctx), WaitTurn: turnsOf(ctx)}}
}

func sizeOf(rec *registry.Record) envelope.Size {
	return envelope.Size{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch}
}

// wasChecked reports whether a domain lies in the range of the sweeps that had check runs. A sweep without any can widen a group.
func wasChecked(f plan.Fit, d proto.Domain) bool {
	reaches := func(end func(proto.Cell) bool) bool {
		return slices.ContainsFunc(f.Records, func(rec *registry.Record) bool { return rec.Search.Checks > 0 && end(rec.Cell) })
	}
	return reaches(func(c proto.Cell) bool { return c.SeqLen <= d.SeqLen[0] }) && reaches(func(c proto.Cell) bool { return c.SeqLen >= d.SeqLen[1] }) &&
		reaches(func(c proto.Cell) bool { return c.Batch <= d.Batch[0] }) && reaches(func(c proto.Cell) bool { return c.Batch >= d.Batch[1] })
}

// fixedMemory returns the smallest weights and the most memory outside the allocator among a fit's recordings; 0 is not known.
func fixedMemory(f plan.Fit) (weights, outside proto.Bytes) {
	for _, rec := range slices.Concat(f.Records, f.Related) {
		if run := rec.Recording(); run != nil {
			held, _ := run.Meters.OutsideAllocator()
			outside = max(outside, held)
			if w := proto.Bytes(metered(run.Meters.Weights)); w > 0 && (weights == 0 || w < weights) {
				weights = w
			}
		}
	}
	return weights, outside
}
