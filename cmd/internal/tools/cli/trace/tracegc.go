package trace

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func (a *app) traceGCCommand() *cobra.Command {
	var r api.Collect
	var keep time.Duration
	c := &cobra.Command{Use: "gc", Short: "Delete unused files from the trace store", Args: cobra.NoArgs,
		Long: `Gc asks the leader to look through the trace store. What no record, prediction or
program of the registry refers to and is older than --keep is removed: traces of
results that never came or are kept no longer, superseded programs, abandoned uploads.
With --dry-run it is only listed. A coordinator whose configuration has traces.keep
does the same by itself every six hours.

Each fleet leaves a mark in its store. While another fleet's mark is there, nothing is
removed, not even with --force. If that fleet is gone, name it with --forget-fleet.

A bucket with versioning keeps what is deleted, and frees no space until a lifecycle rule
with NoncurrentVersionExpiration ends the old versions. "config check" warns of that.`,
		Example: "  fleetctl trace gc --dry-run\n  fleetctl trace gc --keep 336h",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			if keep < 24*time.Hour {
				return exitcode.Usagef("--keep %s must be at least 24h, so that uploads outlast a NATS outage", keep)
			}
			r.KeepSeconds = int(keep.Seconds())
			got, err := cli.UntilLeader(ctx, func(ctx context.Context) (coordinator.Collection, error) { return client.Collect(ctx, r) })
			if err != nil {
				return a.Explain(err)
			}
			return a.Show(got, func(w io.Writer) {
				if r.DryRun && len(got.Garbage) > 0 {
					t := cli.NewTable(w, "KIND", "OBJECT", "SIZE", "SINCE")
					for _, o := range got.Garbage {
						t.Row(string(o.Kind), o.Key, o.Size.String(), o.Modified.UTC().Format(time.DateTime))
					}
					t.Flush()
				}
				did := fmt.Sprintf("%d removed (%s)", got.Removed, got.Freed)
				if r.DryRun {
					did = "nothing removed"
				}
				fmt.Fprintf(w, "%d objects, %s: %d in use, %d too recent to delete, %d unused; %s\n", got.Objects, got.Size, got.Referred, got.Young, got.Found, did)
			})
		})}
	c.Flags().DurationVar(&keep, "keep", 7*24*time.Hour, "delete only unused objects that are older than this")
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "list what would be deleted, and delete nothing")
	c.Flags().BoolVar(&r.Force, "force", false, "proceed even if most of the store would be deleted")
	c.Flags().StringVar(&r.ForgetFleet, "forget-fleet", "",
		"id of another fleet that no longer uses this store; its recordings then count as unused")
	return c
}
