package coefficients

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) getCommand() *cobra.Command {
	var read reading
	var explain bool
	get := &cobra.Command{Use: "get", Short: "Print the fitted coefficients, from any coordinator", Args: cobra.NoArgs,
		Long: `Get prints the formulas to reserve by, says whether each can be trusted, and shows the fit
of weights, fixed overhead and activations. Warnings go to standard error.
--target allocated, reserved or process prints that peak's terms
instead. --driver all gives formulas that are safe under every driver in service.

The screen shows rows that are not trusted too, and then the exit code is 3. --json leaves
them out, as "coefficients export" does. If no formula matches, it says why and exits with 0,
or with 2 under --production.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			if a.JSON {
				return a.getDocument(ctx, client, &read)
			}
			return a.getScreen(ctx, client, &read, explain)
		})}
	read.add(get)
	read.addRevision(get)
	read.addSize(get)
	a.TrustFlags(get)
	cli.ExplainFlag(get, &explain, "how generous each row is, the remarks, and each driver's own rows")
	return get
}

func (a *app) getDocument(ctx context.Context, client *api.Client, read *reading) error {
	answer, err := client.Coefficients(ctx, read.query())
	if err != nil {
		return a.explainRefusal(err, read)
	}
	cli.WriteEscapedNotes(a.Err, answer.Messages())
	return cmp.Or(cli.WriteJSON(a.Out, answer), a.tellLeftOut(answer), read.checkStrictly(answer))
}

func (a *app) getScreen(ctx context.Context, client *api.Client, read *reading, explain bool) error {
	read.compact = false // the screen needs the fit, which is in the field model
	list, err := client.Coefficients(ctx, cli.WithEstimates(read.query()))
	if err != nil {
		return a.explainRefusal(err, read)
	}
	a.writeFormulas(list, listRuns(ctx, client, list.Coefficients), explain)
	if *read.filter["driver"] == answer.AllDrivers && len(list.Coefficients) > 0 {
		fmt.Fprintln(a.Out, "\nThe formulas for all drivers have revision numbers of their own, above 1000000.")
	}
	return cmp.Or(read.checkStrictly(list), a.judgeScreen(list, read))
}

// listRuns returns the cells that some formulas rest on, among others. If the fleet does not give them in time, the
// screen says that a fit's error is only that against the memory model.
func listRuns(ctx context.Context, client *api.Client, formulas []proto.Coefficients) []proto.CellReport {
	if !slices.ContainsFunc(formulas, proto.Coefficients.IsLimit) {
		return nil
	}
	filter := url.Values{}
	addIfShared := func(name string, value func(proto.Coefficients) string) {
		if values := lists.Distinct(formulas, value); len(values) == 1 {
			filter.Set(name, values[0])
		}
	}
	addIfShared("workload", func(c proto.Coefficients) string { return c.Group.Workload.Name })
	addIfShared("gpu", func(c proto.Coefficients) string { return c.Group.GPU })
	ctx, cancel := context.WithTimeout(ctx, cli.RequestTimeout)
	defer cancel()
	found, _ := client.Boundaries(ctx, filter)
	return lists.Map(found.Boundaries, func(b api.BoundaryEntry) proto.CellReport { return b.CellReport })
}

// writeFormulas writes an answer for people. Its warnings go to standard error, where scripts look for them.
func (a *app) writeFormulas(answer api.CoefficientList, cells []proto.CellReport, explain bool) {
	if len(answer.Coefficients) == 0 { // otherwise the screen has them
		cli.WriteEscapedNotes(a.Err, answer.Messages())
	}
	a.tellMissing(answer)
	if len(answer.Coefficients) == 0 {
		fmt.Fprintln(a.Out, "no coefficients match")
		return
	}
	formulas := cli.NewFormulas(formulaset.Split(answer.Coefficients), explain, writePeakTerms).WithRuns(cells)
	formulas.WriteAnswer(a.Out, a.Err, answer.WarningList())
}

// tellMissing says which formulas an answer lacks, or why it is empty.
func (a *app) tellMissing(answer api.CoefficientList) {
	// The warning for an unmeasured driver names no job, so it is enough only if the answer has just one.
	hasOneFormula := len(formulaset.Split(answer.Coefficients)) == 1
	notCovered := answer.NotCovered()
	for _, m := range answer.Missing {
		if hasOneFormula && slices.Contains(notCovered, m.Message) {
			continue
		}
		if m.Group.Workload.Name != "" {
			m.Message = cli.GroupTitle(m.Group) + ": " + m.Message
		}
		fmt.Fprintln(a.Err, cli.Wrapped(cli.OneLine(m.Message)))
	}
}

// writePeakTerms shows each term of each peak with its interval, which is in the value's unit.
func writePeakTerms(w io.Writer, set formulaset.Set) {
	t := cli.NewTable(w, "  TARGET", "WORST RESIDUAL", "TERM", "VALUE", "INTERVAL", "UNIT")
	for _, c := range set {
		target := fmt.Sprintf("  %s L%s B%s", c.Target, cli.Span(c.Domain.SeqLen), cli.Span(c.Domain.Batch))
		residual := fmt.Sprintf("%.2f %%", 100*c.ResidualMaxRel)
		for _, term := range c.Terms {
			value, unit := termValue(term.Value, term.Unit)
			lo, _ := termValue(term.Lo, term.Unit)
			hi, _ := termValue(term.Hi, term.Unit)
			t.Row(target, residual, term.Name, value, lo+" .. "+hi, unit)
			target, residual = " ", " "
		}
	}
	t.Flush()
}

// termValue shows a constant in MiB, and a factor in bytes per unit.
func termValue(v float64, unit string) (value, shown string) {
	if unit == "bytes" {
		return strconv.FormatFloat(v/(1<<20), 'f', 1, 64), "MiB"
	}
	return strconv.FormatFloat(v, 'g', 5, 64), unit
}
