package matrix

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a *app) matrixAcknowledgeCommand() *cobra.Command {
	var all bool
	c := &cobra.Command{Use: "acknowledge SWEEP... | acknowledge --all [NAME...]", Aliases: []string{"ack"},
		Short: "Close a rollout, or dismiss an unused job", Args: cobra.ArbitraryArgs,
		Long: `Acknowledge closes a rollout once you have acted on its report. It then leaves
matrix list --open and the metric oomfleet_rollouts_open. It opens again if its
conclusion gets worse, for example when a later check finds a node that differs.
It also opens again if all its GPUs are rolled back, and one is upgraded once more.

SWEEP is an id, or the name of a matrix that has one sweep with an open rollout.
A correction after a job report counts for each matrix of that job.

If cluster status lists the matrix as out of date, missing a GPU or refused, naming it
dismisses it until the next change: it keeps its results, but leaves that list and
matrix submit --remeasure. --all dismisses nothing. Nor does the id of a sweep that has
a rollout, or closing the rollout of a policy.

Only a matrix's own team or an admin may do either.`,
		Example: "  fleetctl matrix acknowledge nightly-e6c205f8\n  fleetctl matrix acknowledge nightly --all",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			if len(args) == 0 && !all {
				return exitcode.Usagef("name a sweep, or give --all; fleetctl matrix list --open shows the open rollouts")
			}
			chosen, err := a.sweepsToAcknowledge(ctx, client, args, all)
			if err != nil {
				return err
			}
			return a.acknowledge(ctx, client, chosen)
		})}
	c.Flags().BoolVar(&all, "all", false, "acknowledge every open rollout of the named matrices, or of all yours")
	return c
}

// chosenSweeps are those whose rollouts are to be closed, and those whose matrices are to be dismissed if they are
// behind.
type chosenSweeps struct {
	close   []proto.MatrixID
	dismiss []proto.MatrixRef
	// withoutRollout are in both lists. Unless they are dismissed, the fleet's refusal to close them is the error.
	withoutRollout []proto.MatrixID
	// isWholeFleet says that none was named, so those of other teams are passed over.
	isWholeFleet bool
}

// acknowledgeDocument is what `matrix acknowledge --json` prints.
type acknowledgeDocument struct {
	api.Acknowledged
	Dismissed []proto.MatrixRef `json:"dismissed,omitempty"`
}

func (a *app) acknowledge(ctx context.Context, client *api.Client, chosen chosenSweeps) error {
	var done acknowledgeDocument
	done.Rollouts = []api.RolloutSummary{}
	say := func(format string, args ...any) {
		if !a.JSON {
			fmt.Fprintln(a.Out, cli.Wrapped(fmt.Sprintf(format, args...)))
		}
	}
	var notDismissed error
	for _, sweep := range chosen.dismiss {
		reply, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.Dismissal, error) {
			return client.Dismiss(ctx, sweep.ID)
		})
		notDismissed = cmp.Or(notDismissed, err)
		if reply.Dismissed {
			done.Dismissed = append(done.Dismissed, sweep)
			chosen.close = slices.DeleteFunc(chosen.close, func(id proto.MatrixID) bool {
				return id == sweep.ID && slices.Contains(chosen.withoutRollout, id)
			})
			say("%s dismissed until the next change. It keeps its results, but its answers stay untrusted, and "+
				"matrix submit --remeasure runs only those of its cells that other matrices need.",
				cli.OneLine(sweep.Name))
		}
	}
	for _, id := range chosen.close {
		reply, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.Acknowledged, error) {
			return client.Acknowledge(ctx, id)
		})
		if chosen.isWholeFleet && api.HasCause(err, proto.ProblemOtherTeam) {
			fmt.Fprintf(a.Err, "note: %s stays open, since it is another team's\n", id)
			continue
		}
		if err != nil {
			return a.Explain(cmp.Or(notDismissed, err))
		}
		done.Rollouts = append(done.Rollouts, reply.Rollouts...)
		for _, r := range reply.Rollouts {
			say("%s acknowledged: %s. %s", id, describeRollout(r), r.Conclusion)
		}
	}
	switch {
	case notDismissed != nil && len(chosen.close) == 0:
		return a.Explain(notDismissed)
	case notDismissed != nil:
		fmt.Fprintf(a.Err, "note: nothing was dismissed: %v\n", notDismissed)
	case len(chosen.close)+len(done.Dismissed) == 0:
		fmt.Fprintln(a.Err, "no rollout is open, so there is nothing to acknowledge")
	}
	return a.Print(done, "")
}

// sweepsToAcknowledge turns ids and matrix names into ids. It checks all of them before anything is changed.
func (a *app) sweepsToAcknowledge(
	ctx context.Context, client *api.Client, names []string, all bool,
) (chosen chosenSweeps, err error) {
	sweeps, list, err := a.sweepsAndRollouts(ctx, client)
	if err != nil {
		return chosen, err
	}
	corrections := map[proto.MatrixID]proto.Report{}
	if len(names) > 0 {
		corrections, err = readOpenCorrections(ctx, client, sweeps.Sweeps, list.Rollouts)
		if err != nil {
			return chosen, a.Explain(err)
		}
	}
	open := func(of proto.Report) (found []proto.MatrixID, lines []string) {
		for _, r := range list.Rollouts {
			isOfMatrix := r.Sweep.Name == of.Matrix.Name || shareJob(corrections[r.Sweep.ID], of)
			if r.Open && (len(names) == 0 || isOfMatrix) {
				found, lines = append(found, r.Sweep.ID), append(lines, fmt.Sprintf("  %s: %s", r.Sweep.ID, describeRollout(r)))
			}
		}
		return slices.Compact(found), lines
	}
	if len(names) == 0 {
		chosen.close, _ = open(proto.Report{})
	}
	for _, name := range names {
		report, err := a.SweepNamed(ctx, client, name)
		if err != nil {
			return chosen, err
		}
		found, lines := open(report)
		isID := string(report.Matrix.ID) == name
		switch {
		case isID:
			found = []proto.MatrixID{report.Matrix.ID}
		case len(found) > 1 && !all:
			const form = "several rollouts of %q are open; give a sweep's id, or --all:\n%s"
			return chosen, exitcode.Usagef(form, name, strings.Join(lines, "\n"))
		}
		chosen.close = append(chosen.close, found...)
		chosen.addDismissal(report, list, isID, len(found) > 0)
	}
	if all {
		return chosenSweeps{close: chosen.close, isWholeFleet: len(names) == 0}, nil
	}
	return chosen, nil
}

// addDismissal adds a matrix that was named, unless the user has more likely meant only its rollout.
func (c *chosenSweeps) addDismissal(report proto.Report, list api.RolloutList, isID, closes bool) {
	sweep := report.Matrix
	hasRollout := slices.ContainsFunc(list.Rollouts, func(r api.RolloutSummary) bool {
		return r.Sweep.ID == sweep.ID && r.SameAs == ""
	})
	hasPolicy := slices.ContainsFunc(list.Policies, func(p rollout.Policy) bool {
		return p.Sweep.Name == sweep.Name && p.Origin == report.Origin
	})
	switch {
	case isID && hasRollout:
	case isID:
		c.dismiss = append(c.dismiss, sweep)
		c.withoutRollout = append(c.withoutRollout, sweep.ID)
	case !closes || !hasPolicy:
		c.dismiss = append(c.dismiss, sweep)
	}
}

// readOpenCorrections returns the sweeps of reported sizes that have an open rollout. They bear no matrix's name.
func readOpenCorrections(
	ctx context.Context, client *api.Client, sweeps []registry.Summary, rollouts []api.RolloutSummary,
) (map[proto.MatrixID]proto.Report, error) {
	corrections := map[proto.MatrixID]proto.Report{}
	open := groupBySweep(lists.Keep(rollouts, func(r api.RolloutSummary) bool { return r.Open }))
	for _, s := range sweeps {
		if open[s.Matrix.ID] == nil || !s.Rollout.HasTrigger(registry.TriggerReport, registry.TriggerUse) {
			continue
		}
		report, err := client.Sweep(ctx, s.Matrix.ID)
		if err != nil {
			return nil, err
		}
		corrections[s.Matrix.ID] = report
	}
	return corrections, nil
}

// shareJob reports whether a matrix's sweep has the job of a correction, in any version.
func shareJob(correction, matrix proto.Report) bool {
	if len(correction.Cells) == 0 || correction.Origin != matrix.Origin {
		return false
	}
	job := correction.Cells[0].Workload.WithoutVersion()
	return slices.ContainsFunc(matrix.Cells, func(c proto.CellReport) bool {
		return c.Workload.WithoutVersion().Equal(job)
	})
}
