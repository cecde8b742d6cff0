package predict

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/fitting"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fitLimits calls commit with a group's finished formulas for cap and reserve. Check runs change the memory model, so
// until the last of them it only asks for the next round. Meanwhile, and during a slow fit, finished formulas stay in
// service with fresh needs. A group that has none gets a draft. The error is that of a commit, or means that the store
// could not be read.
func (pr *Predictor) fitLimits(
	ctx context.Context, planned plan.Fit, commit func([]proto.Coefficients, []registry.AddCheck) error,
) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	f, isKnown := fitting.Open(pr.openFleet(ctx, abort), planned)
	if !isKnown {
		return errors.New("the group's cells were retracted meanwhile")
	}
	checks := f.PlanChecks()
	if len(checks) > 0 || f.IsSlow() {
		if err := pr.serveMeanwhile(ctx, f, checks, commit); err != nil || len(checks) > 0 {
			return err
		}
	}
	formulas, err := f.Finished()
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return fmt.Errorf("fit cap and reserve: %w", err)
	}
	if err := commit(formulas, nil); err != nil || len(formulas) > 0 {
		return err
	}
	return pr.noteNoFormula(ctx, planned)
}

// serveMeanwhile commits some check runs, together with what is served until the fit has finished.
func (pr *Predictor) serveMeanwhile(
	ctx context.Context, f *fitting.Fit, checks []registry.AddCheck,
	commit func([]proto.Coefficients, []registry.AddCheck) error,
) error {
	served := pr.Registry.View().Coefficients[f.Key]
	if !served.IsFinished() {
		draft, err := f.Draft()
		if err = cmp.Or(context.Cause(ctx), err); err != nil {
			return fmt.Errorf("fit a draft of cap and reserve: %w", err)
		}
		return commit(draft, checks)
	}
	refreshed, err := f.Refreshed(served)
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return fmt.Errorf("survey what the sizes need: %w", err)
	}
	set := registry.SetCoefficients{Key: served.Key, Models: refreshed, Evidence: served.Evidence, Checks: checks}
	reply, err := pr.Registry.Propose(ctx, registry.Command{SetCoefficients: &set})
	if err != nil {
		return fmt.Errorf("commit check runs: %w", err)
	}
	if reply.Refused != "" {
		return fmt.Errorf("the fleet's database rejected the check runs: %s", reply.Refused)
	}
	pr.Log.Info("the formulas stay in service until their next fit has finished", "group", served.Key.Group,
		"revision", served.Revision, "new_check_runs", len(checks))
	return nil
}

// noteNoFormula ends the wait for formulas that a fit did not give.
func (pr *Predictor) noteNoFormula(ctx context.Context, f plan.Fit) error {
	note := registry.NoFormula{Key: f.Key, Inputs: f.Inputs}
	if _, err := pr.Registry.Propose(ctx, registry.Command{NoteNoFormula: &note}); err != nil {
		return fmt.Errorf("note that the fit gave no formula: %w", err)
	}
	return nil
}

// openFleet returns the source of the fleet's answers. It calls abort if the store cannot be read for now,
// because the answers would then rest on worse evidence than there is.
func (pr *Predictor) openFleet(ctx context.Context, abort context.CancelCauseFunc) *recommend.Source {
	watch := func(err error) error {
		if err != nil && !isLasting(err) {
			abort(err)
		}
		return err
	}
	library := models.Library{Answers: pr.gridAnswers,
		Family: func(digest proto.Digest) (*allocator.Family, error) {
			family, err := pr.programs.Family(ctx, pr.Traces, digest)
			return family, watch(err)
		},
		Recording: func(digest proto.Digest) (*allocator.Program, error) {
			program, err := pr.programs.Recording(ctx, pr.Traces, digest)
			return program, watch(err)
		}}
	source := pr.index.Open(pr.Registry.View())
	source.Library = library
	source.Stop = stopOf(ctx)
	source.WaitTurn = turnsOf(ctx)
	return source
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
