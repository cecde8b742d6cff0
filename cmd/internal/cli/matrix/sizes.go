package matrix

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// This file is about the sweeps of single sizes: those of quota recommend --measure, and those of sizes that jobs use.

// ErrNoResult is returned when the cell of a size has failed, or was given up.
var ErrNoResult = errors.New("the size has no result")

// AwaitSizes waits until the cells of a measured question have finished, and shows their progress on standard error.
// It fails if one of them has failed or was cancelled.
func AwaitSizes(ctx context.Context, shared *cli.App, client *api.Client, reply coordinator.SubmitReply) error {
	a := &app{App: shared}
	a.notices(reply.Notices)

	for _, id := range reply.Sweeps {
		p := newProgress(a.Err)
		p.verbose = a.Verbose()
		p.isOfSize = true
		report, err := awaitSettled(ctx, cellReader{client}, id, p)
		if err != nil {
			return a.Explain(err)
		}
		if err := checkMeasured(report); err != nil {
			return err
		}
	}
	return nil
}

// cellReader reads a sweep as if it ended with its cells. A size that has run needs no formula to be trusted.
type cellReader struct{ *api.Client }

// Sweep reads a sweep's report.
func (r cellReader) Sweep(ctx context.Context, id proto.MatrixID) (proto.Report, error) {
	report, err := r.Client.Sweep(ctx, id)
	report.Missing = nil
	report.Checks = proto.CheckProgress{}
	return report, err
}

// checkMeasured says why the sweep of a size has ended without a result, if it has.
func checkMeasured(r proto.Report) error {
	if r.State == registry.SweepCancelled {
		return fmt.Errorf("the size was not measured, because its sweep %s was cancelled", r.Matrix.ID)
	}

	for _, cell := range r.Cells {
		hasNoResult := cell.State == proto.CellFailed || cell.State == proto.CellCancelled
		if hasNoResult {
			return fmt.Errorf("%w under driver %s: %s; fleetctl matrix status %s has the details",
				ErrNoResult, cell.Driver, cli.OneLine(cell.Reason), r.Matrix.ID)
		}
	}
	return nil
}

func describeProgressOfSize(r proto.Report) string {
	text := fmt.Sprintf("Measuring it in the sweep %s.", r.Matrix.ID)
	if r.Runs.Left > 0 {
		text += " " + describeRunsDone(r.Runs.Done, r.Runs.Left)
	}
	return text
}

// splitOffSizes takes out the sweeps of single sizes, of which there may be hundreds. One with an open rollout stays.
func splitOffSizes(sweeps []registry.Summary, list api.RolloutList) (others, sizes []registry.Summary) {
	rollouts := groupBySweep(list.Rollouts)
	for _, s := range sweeps {
		isOpen := slices.ContainsFunc(rollouts[s.Matrix.ID], func(r api.RolloutSummary) bool { return r.Open })
		if s.Rollout.HasTrigger(registry.TriggerQuestion, registry.TriggerUse) && !isOpen {
			sizes = append(sizes, s)
		} else {
			others = append(others, s)
		}
	}
	return others, sizes
}

// writeUnlisted ends a list of sweeps with what it leaves out.
func writeUnlisted(w io.Writer, older int, sizes []registry.Summary) {
	var unlisted []string
	if older > 0 {
		unlisted = append(unlisted, lists.Counted(older, "older sweep"))
	}

	if len(sizes) > 0 {
		text := lists.Counted(len(sizes), "single size")
		running := lists.Keep(sizes, func(s registry.Summary) bool { return s.State == registry.SweepRunning })
		if len(running) > 0 {
			text += fmt.Sprintf(" (%d running)", len(running))
		}
		unlisted = append(unlisted, text)
	}

	if len(unlisted) > 0 {
		fmt.Fprintf(w, "... and %s; fleetctl matrix list --all shows all.\n", strings.Join(unlisted, " and "))
	}
}
