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
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) matrixAcknowledgeCommand() *cobra.Command {
	var all bool
	c := &cobra.Command{Use: "acknowledge SWEEP... | acknowledge --all [NAME...]", Aliases: []string{"ack"}, Short: "Close a rollout that you have dealt with", Args: cobra.ArbitraryArgs,
		Long: `Acknowledge closes a rollout once you have acted on its report. It then leaves
matrix list --open and the metric oomfleet_rollouts_open. It opens again if its
conclusion gets worse, for example when a later check finds a node that differs.
It also opens again if all its GPUs are rolled back, and one is upgraded once more.

SWEEP is an id, or the name of a matrix that has one sweep with an open rollout.`,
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
	_, list, err := a.sweepsAndRollouts(ctx, client)
	if err != nil {
		return nil, err
	}
	open := func(name string) (found []proto.MatrixID, lines []string) {
		for _, r := range list.Rollouts {
			if r.Open && (name == "" || r.Sweep.Name == name) {
				found, lines = append(found, r.Sweep.ID), append(lines, fmt.Sprintf("  %s: %s", r.Sweep.ID, describeRollout(r)))
			}
		}
		return slices.Compact(found), lines
	}
	if len(names) == 0 {
		ids, _ = open("")
	}
	for _, name := range names {
		report, err := a.SweepNamed(ctx, client, name)
		if err != nil {
			return nil, err
		}
		found, lines := open(report.Matrix.Name)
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
