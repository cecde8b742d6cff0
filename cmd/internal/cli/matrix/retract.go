package matrix

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) removeCommand() *cobra.Command {
	c := &cobra.Command{Use: "remove ID", Short: "Remove an old sweep, and the results that only it has", Args: cobra.ExactArgs(1),
		Long: `Remove deletes a sweep that has ended, and the cells that no other sweep has. Their
formulas are fitted again, or withdrawn if no cell is left. Pinned revisions stay readable,
and fleetctl trace gc can then delete the traces. A rollout policy sweeps a removed GPU
model and driver again if an agent with them is online. It needs an admin token.`,
		Example: "  fleetctl matrix remove nightly-62266f49\n  fleetctl matrix remove nightly-62266f49 --yes"}
	yes := cli.YesFlag(c)
	c.RunE = a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
		report, err := a.sweepByID(ctx, client, args[0])
		if err != nil {
			return err
		}
		return a.Retract(ctx, client, coordinator.RetractRequest{Sweep: report.Matrix.ID, Remove: true}, *yes)
	})
	return c
}

// cellFilter selects cells of a sweep. A field that is not set matches all.
type cellFilter struct {
	ids              []string
	lengths, batches []int
	gpu, driver      string
}

func (f cellFilter) matches(c proto.CellReport) bool {
	isID := func(prefix string) bool { return prefix != "" && strings.HasPrefix(string(c.ID), prefix) }
	return (f.ids == nil || slices.ContainsFunc(f.ids, isID)) && (f.lengths == nil || slices.Contains(f.lengths, c.SeqLen)) &&
		(f.batches == nil || slices.Contains(f.batches, c.Batch)) && (f.gpu == "" || cards.SameGPU(f.gpu, c.GPU)) && (f.driver == "" || f.driver == c.Driver)
}

func (a *app) retractCommand() *cobra.Command {
	var filter cellFilter
	c := &cobra.Command{Use: "retract ID", Short: "Take back wrong results of a sweep", Args: cobra.ExactArgs(1),
		Long: `Retract discards the results of a sweep's cells, or of those that the flags select, in
every sweep that has them. A cell that was measured again gets its previous result back.
The test runs at other sizes that came after them are made again, and the formulas are
fitted again, or withdrawn if no cell is left. Pinned revisions stay readable. To measure
the cells anew, submit the matrix with --again. It needs an admin token.`,
		Example: "  fleetctl matrix retract nightly-62266f49 --seq-len 384 --batch 2 --yes"}
	yes := cli.YesFlag(c)
	c.Flags().StringSliceVar(&filter.ids, "cell", nil, "only these cells, by id or its beginning")
	c.Flags().IntSliceVar(&filter.lengths, "seq-len", nil, "only these sequence lengths")
	c.Flags().IntSliceVar(&filter.batches, "batch", nil, "only these batch sizes")
	c.Flags().StringVar(&filter.gpu, "gpu", "", "only this GPU model")
	c.Flags().StringVar(&filter.driver, "driver", "", "only this driver")
	c.RunE = a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
		report, err := a.sweepByID(ctx, client, args[0])
		if err != nil {
			return err
		}
		r := coordinator.RetractRequest{Sweep: report.Matrix.ID}
		for _, cell := range report.Cells {
			if !filter.matches(cell) || !coordinator.CanRetract(cell) {
				continue
			}
			if r.Cells = append(r.Cells, cell.ID); !a.JSON {
				fmt.Fprintln(a.Out, cli.OneLine(fmt.Sprintf("%.8s  %s on %s, driver %s %s", cell.ID, cli.CellPlace(cell), cell.GPU, cell.Driver, proto.EnvString(cell.Env))))
			}
		}
		if len(r.Cells) == 0 {
			return exitcode.Usagef("sweep %s has no such cell with a result; fleetctl matrix status %[1]s lists its cells", report.Matrix.ID)
		}
		return a.Retract(ctx, client, r, *yes)
	})
	return c
}

// sweepByID refuses a matrix's name, which would mean another sweep each time the command is repeated.
func (a *app) sweepByID(ctx context.Context, client *api.Client, id string) (proto.Report, error) {
	report, err := a.SweepNamed(ctx, client, id)
	if err == nil && string(report.Matrix.ID) != id {
		err = exitcode.Usagef("give the sweep's id, not its name: the newest sweep of %q is %s", id, report.Matrix.ID)
	}
	return report, err
}
