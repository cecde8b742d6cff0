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
	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// draftInputs is added to the inputs of a draft, so that the planner still finds the full fit due.
const draftInputs = "-draft"

// fitInputs is what one fit of cap and reserve works from.
type fitInputs struct {
	plan.Fit
	view    registry.View
	answers evidence.Group
	// swept are the cells that set the formulas' range.
	swept []*registry.Record
	group envelope.Group
}

// fitLimits calls commit with a group's finished formulas for cap and reserve. Check runs change the memory model, so
// until the last of them it only asks for the next round. Meanwhile, and during a slow fit, the committed formulas stay
// in service. Only if there are none, or they are too low, does it commit a quick draft. The error is that of a commit,
// or means that the store could not be read.
func (pr *Predictor) fitLimits(ctx context.Context, f plan.Fit, commit func([]proto.Coefficients, []registry.AddCheck) error) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	in, ok := openInputs(ctx, pr.openFleet(ctx, abort), f)
	if !ok {
		return errors.New("the group's cells were retracted meanwhile")
	}
	quick := in.group
	quick.Draft = true
	draft := sync.OnceValue(func() []envelope.Formula { return envelope.Fit(quick) })
	picker := newPicker(in, draft)
	covered := findCoverage(in, picker)
	publish := func(formulas []envelope.Formula, checks []registry.AddCheck) error {
		items, err := describeLimits(in, formulas, covered)
		if err = cmp.Or(context.Cause(ctx), err); err != nil {
			return fmt.Errorf("fit cap and reserve: %w", err)
		}
		return commit(items, checks)
	}
	checks := planChecks(in, picker, covered)
	if len(checks) > 0 || in.group.IsSlow() {
		var err error
		served := pr.Registry.View().Coefficients[f.Key]
		if staysInService(served, in.group) && context.Cause(ctx) == nil {
			err = pr.addChecks(ctx, served, checks)
		} else {
			err = publish(draft(), checks)
		}
		if err != nil || len(checks) > 0 {
			return err
		}
	}
	in.group.Vouched = covered.checked
	formulas := envelope.Fit(in.group)
	if err := publish(formulas, nil); err != nil || len(formulas) > 0 {
		return err
	}
	return pr.noteNoFormula(ctx, f)
}

// noteNoFormula ends the wait for formulas that a fit did not give. During an upgrade it is left to a later leader.
func (pr *Predictor) noteNoFormula(ctx context.Context, f plan.Fit) error {
	if !registry.AllApplyVersion9(pr.Registry.View().Members) {
		return nil
	}
	note := registry.NoFormula{Key: f.Key, Inputs: f.Inputs}
	if _, err := pr.Registry.Propose(ctx, registry.Command{NoteNoFormula: &note}); err != nil {
		return fmt.Errorf("note that the fit gave no formula: %w", err)
	}
	return nil
}

// openInputs returns false if the fleet no longer has the fit's cells.
func openInputs(ctx context.Context, fleet *evidence.Fleet, f plan.Fit) (fitInputs, bool) {
	answers, ok := fleet.OpenGroup(f.Key, f.Group)
	if !ok {
		return fitInputs{}, false
	}
	in := fitInputs{Fit: f, view: fleet.View, answers: answers}
	in.swept = leaveOutAbandoned(in.view, f.Key, lists.Keep(f.Records, plan.HasBoundary))
	growth := answers.Growth()
	in.group = envelope.Group{Cell: f.Records[0].Cell, Find: answers.Evidence, Stop: stopOf(ctx),
		Holes: answers.Holes(), Fixed: growth.Fixed, MaxPower: growth.MaxPower, Events: growth.Events(),
		Card: answers.CardMemory()}
	isSwept := map[*registry.Record]bool{}
	for _, rec := range in.swept {
		isSwept[rec] = true
		in.group.Swept = append(in.group.Swept, sizeOf(rec))
	}
	for _, rec := range slices.Concat(f.Records, f.Checks, f.Failed, f.Related) {
		if !isSwept[rec] {
			in.group.Others = append(in.group.Others, sizeOf(rec))
		}
	}
	return in, true
}

// describeLimits returns the formulas as they are stored.
func describeLimits(in fitInputs, formulas []envelope.Formula, covered coverage) ([]proto.Coefficients, error) {
	var items []proto.Coefficients
	advice := covered.advise()
	for _, formula := range formulas {
		c := formula.Coefficients
		c.Group = in.Group
		c.QuotaKind = in.Key.QuotaKind
		c.Origin = in.Key.Origin
		model := proto.LimitModel{
			Margins: formula.Margins, Inputs: in.Inputs, Checked: in.answers.Checked(c.Domain),
			MissShare: formula.MissShare, Draft: formula.Draft,
		}
		if formula.Draft {
			model.Inputs += draftInputs
			model.Checked.Verdict = proto.CheckDraft
		} else {
			model.Checked = covered.judge(c.Domain, *model.Checked)
		}
		model.Checked.Replays = formula.Replays
		if model.Checked.Verdict == proto.CheckUntested {
			c.Notes = lists.AddNew(c.Notes, advice)
		}
		encoded, err := json.Marshal(model)
		if err != nil {
			return nil, fmt.Errorf("encode the formula for the %s: %w", c.Target, err)
		}
		c.Model = encoded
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
