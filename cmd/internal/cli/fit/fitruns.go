package fit

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/fit/runtable"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) fitRunsCommand() *cobra.Command {
	var labels importLabels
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
			all, err := a.fitTable(data, name, labels)
			if err != nil {
				return err
			}
			var accounts [][]account
			if explain {
				if accounts, err = accountsOf(all); err != nil {
					return err
				}
			}
			return a.Show(CoefficientsDocument{Coefficients: coefficientsOf(all), Accounts: slices.Concat(accounts...)}, func(w io.Writer) {
				writeFits(w, all)
				for i, runs := range accounts {
					if i > 0 {
						fmt.Fprintln(w)
					}
					writeAccounts(w, runs)
				}
			})
		}}
	labels.add(c)
	c.Flags().BoolVar(&explain, "explain", false, "break each run's peak down by term, in bytes")
	return c
}

// CoefficientsDocument is what fit runs prints, and the part of any document
// that fit predict reads.
type CoefficientsDocument struct {
	Coefficients []proto.Coefficients `json:"coefficients"`
	// Accounts are of fit runs --explain alone.
	Accounts []account `json:"accounts,omitempty"`
}

// groupFit is a group of runs with what was fitted to it.
type groupFit struct {
	runtable.RunGroup
	coefficients []proto.Coefficients
}

func coefficientsOf(all []groupFit) (out []proto.Coefficients) {
	for _, g := range all {
		out = append(out, g.coefficients...)
	}
	return out
}

// mostUnfitted is how many groups are named that have too few runs.
const mostUnfitted = 20

// fitTable fits every group of a table, in the groups' order in the file.
func (a *app) fitTable(data []byte, name string, labels importLabels) ([]groupFit, error) {
	groups, err := a.groupRuns(data, name, labels)
	if err != nil {
		return nil, err
	}
	var all []groupFit
	leftOut := map[string]int{}
	runs, fitted, tooFew, pools := 0, 0, []string{}, []string{}
	for _, g := range groups {
		for _, r := range g.Rows {
			if runs++; r.LeftOut != "" {
				leftOut[describeReason(r.LeftOut)]++
			}
		}
		rows := g.Fitted()
		if len(rows) == 0 {
			continue
		}
		coefficients, err := g.Fit()
		switch {
		case errors.Is(err, runtable.ErrPool):
			leftOut["whose peaks do not grow"] += len(rows)
			pools = append(pools, fmt.Sprintf("%s: %v", GroupLabel(g.Group), err))
			continue
		case errors.Is(err, fit.ErrTooFewPoints):
			leftOut["in groups that are too small"] += len(rows)
			tooFew = append(tooFew, fmt.Sprintf("  %s (%s)", GroupLabel(g.Group), cli.Counted(len(rows), "run")))
			continue
		case err != nil:
			return nil, exitcode.WrongInput(fmt.Errorf("fit %s: %w", GroupLabel(g.Group), err))
		}
		for _, r := range rows {
			// A fit that leaves runs out narrows its range.
			if slices.ContainsFunc(coefficients, func(c proto.Coefficients) bool { return c.Domain.Contains(r.Point.SeqLen, r.Point.Batch) }) {
				fitted++
			} else {
				leftOut["that the formula does not follow"]++
			}
		}
		all = append(all, groupFit{g, coefficients})
	}
	if n := len(tooFew) - mostUnfitted; n > 0 {
		tooFew = append(tooFew[:mostUnfitted], fmt.Sprintf("  and %s more", cli.Counted(n, "group")))
	}
	if len(tooFew) > 0 {
		tooFew = slices.Insert(tooFew, 0, "not fitted, too few runs (a fit needs 3 combinations of length and batch, or 2 if the weights are known):")
	}
	tooFew = append(tooFew, pools...)
	if len(all) == 0 {
		return nil, exitcode.Usagef("%s: too few usable runs to derive a memory formula\n%s", name, strings.Join(append([]string{whatIsLeftOut(leftOut)}, tooFew...), "\n"))
	}
	fmt.Fprintf(a.Err, "%d of %s fitted; %s\n", fitted, cli.Counted(runs, "run"), whatIsLeftOut(leftOut))
	for _, text := range tooFew {
		fmt.Fprintln(a.Err, text)
	}
	return all, nil
}

func describeReason(r runtable.Reason) string {
	if r == runtable.MetTheEnd {
		return "with allocator retries"
	}
	return string(r)
}

func whatIsLeftOut(leftOut map[string]int) string {
	if len(leftOut) == 0 {
		return "none left out"
	}
	count := func(reason string) string { return fmt.Sprintf("%d %s", leftOut[reason], reason) }
	return "left out: " + strings.Join(lists.Map(slices.Sorted(maps.Keys(leftOut)), count), ", ")
}

// GroupLabel is all of a group that is known, for people.
func GroupLabel(g proto.Group) string {
	workload := g.Workload.Name + cli.Prefixed(" ", proto.EnvString(g.Workload.Params))
	stack := cli.Prefixed(" ", g.GPU) + cli.Prefixed(" ", g.Driver) + cli.Prefixed(" CUDA ", g.CUDA) + cli.Prefixed(" torch ", g.Torch)
	return cli.OneLine(workload + stack + fmt.Sprint(" chunk ", g.ChunkSize) + cli.Prefixed(" ", proto.EnvString(g.Env)))
}

// writeFits shows a block for each group: a formula a target, where the memory
// of its runs goes, then the notes.
func writeFits(w io.Writer, all []groupFit) {
	for _, g := range all {
		fmt.Fprintf(w, "%s (%s)\n", GroupLabel(g.Group), proto.OriginImported)
		t := cli.NewTable(w, "  TARGET", "WORST RESIDUAL", "LENGTHS", "BATCHES", "POINTS", "PEAK IN MiB")
		for _, c := range g.coefficients {
			t.Formula(c, fmt.Sprintf("%.2f %%", 100*c.ResidualMaxRel), cli.Span(c.Domain.SeqLen), cli.Span(c.Domain.Batch), fmt.Sprint(c.Points))
		}
		t.Flush()
		writeBill(w, g)
		cli.WriteNotes(w, "  ", "note: ", notesOf(g.coefficients))
		fmt.Fprintln(w)
	}
}
