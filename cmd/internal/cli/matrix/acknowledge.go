package matrix

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a *app) matrixAcknowledgeCommand() *cobra.Command {
	var all bool
	c := &cobra.Command{Use: "acknowledge SWEEP... | acknowledge --all [NAME...]", Aliases: []string{"ack"}, Short: "Close a rollout that you have dealt with", Args: cobra.ArbitraryArgs,
		Long: `Acknowledge closes a rollout once you have acted on its report. It then leaves
matrix list --open and the metric oomfleet_rollouts_open. It opens again if its
conclusion gets worse, for example when a later check finds a node that differs.
It also opens again if all its GPUs are rolled back, and one is upgraded once more.

SWEEP is an id, or the name of a matrix that has one sweep with an open rollout.
A correction after a job report counts for each matrix of that job.`,
		Example: "  fleetctl matrix acknowledge nightly-e6c205f8\n  fleetctl matrix acknowledge nightly --all",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			if len(args) == 0 && !all {
				return exitcode.Usagef("name a sweep, or give --all; fleetctl matrix list --open shows the open rollouts")
			}
			ids, err := a.sweepsToAcknowledge(ctx, client, args, all)
			if err != nil {
				return err
			}
			done := api.Acknowledged{Rollouts: []api.RolloutSummary{}}
			for _, id := range ids {
				reply, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.Acknowledged, error) { return client.Acknowledge(ctx, id) })
				if err != nil {
					return a.Explain(err)
				}
				done.Rollouts = append(done.Rollouts, reply.Rollouts...)
				for _, r := range reply.Rollouts {
					if !a.JSON {
						fmt.Fprintln(a.Out, cli.Wrapped(fmt.Sprintf("%s acknowledged: %s. %s", id, describeRollout(r), r.Conclusion)))
					}
				}
			}
			if len(ids) == 0 {
				fmt.Fprintln(a.Err, "no rollout is open, so there is nothing to acknowledge")
			}
			return a.Print(done, "")
		})}
	c.Flags().BoolVar(&all, "all", false, "acknowledge every open rollout of the named matrices, or of the whole fleet")
	return c
}

// sweepsToAcknowledge turns ids and matrix names into ids. It checks all of them before anything is changed.
func (a *app) sweepsToAcknowledge(ctx context.Context, client *api.Client, names []string, all bool) (ids []proto.MatrixID, err error) {
	sweeps, list, err := a.sweepsAndRollouts(ctx, client)
	if err != nil {
		return nil, err
	}
	corrections := map[proto.MatrixID]proto.Report{}
	if len(names) > 0 {
		corrections, err = readOpenCorrections(ctx, client, sweeps.Sweeps, list.Rollouts)
		if err != nil {
			return nil, a.Explain(err)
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
		ids, _ = open(proto.Report{})
	}
	for _, name := range names {
		report, err := a.SweepNamed(ctx, client, name)
		if err != nil {
			return nil, err
		}
		found, lines := open(report)
		switch {
		case string(report.Matrix.ID) == name:
			found = []proto.MatrixID{report.Matrix.ID}
		case len(found) > 1 && !all:
			return nil, exitcode.Usagef("several rollouts of %q are open; give a sweep's id, or --all:\n%s", name, strings.Join(lines, "\n"))
		}
		ids = append(ids, found...)
	}
	return ids, nil
}

// readOpenCorrections returns the sweeps of reported sizes that have an open rollout. They bear no matrix's name.
func readOpenCorrections(
	ctx context.Context, client *api.Client, sweeps []registry.Summary, rollouts []api.RolloutSummary,
) (map[proto.MatrixID]proto.Report, error) {
	corrections := map[proto.MatrixID]proto.Report{}
	open := groupBySweep(lists.Keep(rollouts, func(r api.RolloutSummary) bool { return r.Open }))
	for _, s := range sweeps {
		hasTrigger := s.Rollout != nil && s.Rollout.Trigger != nil
		if open[s.Matrix.ID] == nil || !hasTrigger || s.Rollout.Trigger.Kind != registry.TriggerReport {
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
