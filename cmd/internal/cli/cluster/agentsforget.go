package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) agentsForgetCommand() *cobra.Command {
	var offlineFor time.Duration
	var dryRun bool
	c := &cobra.Command{Use: "forget HOST|ID...", Short: "Remove GPUs that are gone for good from the inventory",
		Long: `The fleet remembers each GPU that it has seen, and driver=all covers its driver even
while its agent is offline. Forget removes offline GPUs that no longer run jobs, so the
answers can become lower; it prints by how much. Their results stay, and a GPU whose agent
returns is added again.`,
		Example: "  fleetctl agents forget gpu-07 --dry-run\n  fleetctl agents forget gpu-07\n  fleetctl agents forget --offline-for 2160h",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, names []string) error {
			if offlineFor < 0 || (offlineFor > 0) == (len(names) > 0) {
				return exitcode.Usagef("name the hosts or agents to forget, or pass a positive --offline-for, but not both")
			}
			known, err := a.listAgents(ctx, client.AllAgents)
			if err != nil {
				return err
			}
			gone, err := selectOffline(known, names, offlineFor)
			if err != nil {
				return err
			}
			return a.forget(ctx, client, gone, dryRun)
		})}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show which amounts would change")
	c.Flags().DurationVar(&offlineFor, "offline-for", 0, "forget every GPU that has been offline for this long, like 2160h")
	return c
}

// selectOffline returns the offline GPUs that the names mean, or else those that have been offline for that long.
func selectOffline(known []proto.AgentInfo, names []string, offlineFor time.Duration) (gone []proto.AgentInfo, err error) {
	isOnline := func(g proto.AgentInfo) bool { return g.State != proto.AgentOffline }
	if len(names) == 0 {
		return slices.DeleteFunc(known, func(g proto.AgentInfo) bool {
			return isOnline(g) || time.Since(time.UnixMilli(g.SeenUnixMS)) < offlineFor
		}), nil
	}
	for _, name := range names {
		found, err := selectAgents(known, name, "known")
		if err != nil {
			return nil, err
		}
		if found = slices.DeleteFunc(found, isOnline); len(found) == 0 {
			return nil, exitcode.Usagef("%q is online: stop its agent first, for example with fleetctl agents drain %s", name, cli.Quoted(name))
		}
		gone = append(gone, found...)
	}
	return gone, nil
}

func (a *app) forget(ctx context.Context, client *api.Client, gone []proto.AgentInfo, dryRun bool) error {
	ids, verb := []proto.AgentID{}, "forgot"
	if dryRun {
		verb = "would forget"
	}
	var notes []string
	for _, g := range gone {
		if !slices.Contains(ids, g.ID) {
			ids, notes = append(ids, g.ID), append(notes, fmt.Sprintf("%s %s (%s, driver %s)", verb, nameOf(g), g.Stack.GPU, g.Stack.Driver))
		}
	}
	result, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.Forgotten, error) { return client.PreviewForget(ctx, ids) })
	if err != nil {
		return a.Explain(err)
	}
	if !dryRun {
		if _, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.AgentIDs, error) { return client.Forget(ctx, ids) }); err != nil {
			return a.Explain(err)
		}
	}
	result.Agents, result.DryRun = ids, dryRun
	if len(ids) == 0 {
		return a.Print(result, "no GPU has been offline for that long\n")
	}
	return a.Show(result, func(w io.Writer) { cli.WriteEscapedNotes(w, append(notes, cli.DescribePreview(result.Preview)...)) })
}
