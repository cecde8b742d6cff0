package trace

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) traceHealCommand() *cobra.Command {
	var r api.Heal
	c := &cobra.Command{Use: "heal", Short: "Record the traces again that the trace store has lost", Args: cobra.NoArgs,
		Long: `Heal lists the cells whose traces or memory models are missing from the trace store, and
measures them again, after making a lost bucket anew. Their present results go on
answering questions, and stay if the new runs crash. Unfinished cells start over. A cell
needs an online agent with its GPU model and driver; if that driver is gone for good,
remove its sweep instead. The exit code is 3 if a cell is left.

A folder that is missing or empty may only be unmounted, so heal refuses it. If it is
lost for good, add --new-store, which needs an admin token.`,
		Example: "  fleetctl trace heal --dry-run\n  fleetctl trace heal",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			got, err := cli.UntilLeader(ctx, func(ctx context.Context) (coordinator.Healing, error) { return client.Heal(ctx, r) })
			if err != nil {
				return a.Explain(err)
			}
			rerun := len(lists.Keep(got.Cells, func(c coordinator.HealedCell) bool { return c.Rerun }))
			err = a.Show(got, func(w io.Writer) { writeHealing(w, got, rerun) })
			if left := len(got.Cells); err == nil && (left > rerun || left > 0 && r.DryRun) {
				return exitcode.Silent(exitcode.Partial)
			}
			return err
		})}
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "only list what is missing")
	c.Flags().BoolVar(&r.NewStore, "new-store", false, "make the store's folder anew if it is missing or empty")
	return c
}

func writeHealing(w io.Writer, got coordinator.Healing, rerun int) {
	if got.MadeFolder != "" {
		fmt.Fprintf(w, "made a new trace store in the folder %q\n", got.MadeFolder)
	}
	if got.Missing == 0 {
		fmt.Fprintln(w, "the trace store has every trace and memory model that the answers need")
		return
	}
	t := cli.NewTable(w, "WORKLOAD", "GPU", "CELL", "MISSING", "AGENT")
	for _, c := range got.Cells {
		t.Row(c.Cell.Workload.String(), c.Cell.GPU, c.Cell.String(), fmt.Sprintf("%.12s", c.Missing[0]), map[bool]string{true: "online", false: "none"}[c.Rerun])
	}
	t.Flush()
	fmt.Fprintf(w, "\nmissing from the trace store: %s, for %s\n",
		lists.Counted(got.Missing, "object"), lists.Counted(len(got.Cells), "cell"))
	switch {
	case got.DryRun && (rerun > 0 || len(got.Cells) == 0):
		fmt.Fprintln(w, "to record them again, run fleetctl trace heal")
	case rerun > 0:
		fmt.Fprintf(w, "measuring %s again; fleetctl matrix list shows the progress\n", lists.Counted(rerun, "cell"))
	}
	if left := len(got.Cells) - rerun; left > 0 {
		fmt.Fprintf(w, "no online agent can run %s: start one and heal again. "+
			"If none will come back, see what it takes to remove them:\n", lists.Counted(left, "cell"))
		var sweeps []proto.MatrixID
		for _, c := range got.Cells {
			if !c.Rerun {
				sweeps = append(sweeps, c.Sweeps...)
			}
		}
		for _, id := range slices.Compact(slices.Sorted(slices.Values(sweeps))) {
			fmt.Fprintln(w, "  fleetctl matrix remove "+id)
		}
	}
}
