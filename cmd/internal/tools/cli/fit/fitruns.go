package fit

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) fitRunsCommand() *cobra.Command {
	var labels tablefit.Labels
	var explain bool
	c := &cobra.Command{Use: "runs FILE|-", Short: "Fit coefficients to a file of measured runs", Args: cobra.ExactArgs(1),
		Long: `Runs fits one set of coefficients to each group of a file: all runs of one
workload, card, driver, torch version, chunk size and environment. The file is a
table as you have it: CSV of any spreadsheet, Markdown, .xlsx or JSON, with or
without gzip. It needs a column of lengths and one of peaks with their unit, like
seq_len and peak_reserved_gib; "fleetctl help tables" lists the names.
Usual names like "Prompt Tokens" or "Peak VRAM (GB)" are understood, and --column
says what any other means.

Only successful runs without a memory limit are fitted. Stderr says how the
columns were read and what was left out. Results are marked "imported", because
the fleet did not measure them. If no group can be fitted, it exits with 2.`,
		Example: "  fleetctl fit runs my_runs.csv --json >coefficients.json",
		RunE: func(_ *cobra.Command, args []string) error {
			data, name, err := a.ReadInput(args[0], "the runs", runtable.Limit)
			if err != nil {
				return err
			}
			all, err := tablefit.Fit(a.Err, data, name, labels)
			if err != nil {
				return err
			}
			var accounts [][]tablefit.Account
			if explain {
				if accounts, err = accountsOf(all); err != nil {
					return err
				}
			}
			document := tablefit.Document{
				Coefficients: tablefit.CoefficientsOf(all),
				Accounts:     slices.Concat(accounts...),
			}
			return a.Show(document, func(w io.Writer) {
				writeFits(w, all)
				for i, runs := range accounts {
					if i > 0 {
						fmt.Fprintln(w)
					}
					writeAccounts(w, runs)
				}
			})
		}}
	labels.AddFlags(c)
	c.Flags().BoolVar(&explain, "explain", false, "break each run's peak down by term, in bytes")
	return c
}

// writeFits shows a block for each group: a formula a target, where the memory
// of its runs goes, then the notes.
func writeFits(w io.Writer, all []tablefit.GroupFit) {
	for _, g := range all {
		fmt.Fprintf(w, "%s (%s)\n", tablefit.GroupLabel(g.Group), proto.OriginImported)
		t := cli.NewTable(w, "  TARGET", "WORST RESIDUAL", "LENGTHS", "BATCHES", "POINTS", "PEAK IN MiB")
		for _, c := range g.Coefficients {
			t.Formula(c, fmt.Sprintf("%.2f %%", 100*c.ResidualMaxRel), cli.Span(c.Domain.SeqLen), cli.Span(c.Domain.Batch), fmt.Sprint(c.Points))
		}
		t.Flush()
		writeBill(w, g)
		cli.WriteNotes(w, "  ", "note: ", tablefit.NotesOf(g.Coefficients))
		fmt.Fprintln(w)
	}
}
