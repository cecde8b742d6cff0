package fit

import (
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) coefficientsCommand() *cobra.Command {
	c := &cobra.Command{Use: "coefficients", Short: "Show, export and import the fleet's fitted memory formulas"}
	a.ServerFlag(c)
	var read reading
	get := &cobra.Command{Use: "get", Short: "Print the fitted coefficients, from any coordinator", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := a.Client()
			if err != nil {
				return err
			}
			answer, err := client.Coefficients(cmd.Context(), read.query())
			if err != nil {
				return a.Explain(err)
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, answer)
			}
			for _, m := range answer.Missing {
				fmt.Fprintf(a.Err, "%s: %s\n", printable(cli.GroupName(m.Group)), m.Message)
			}
			if len(answer.Coefficients) == 0 {
				fmt.Fprintln(a.Out, "no coefficients match; without filters, this command lists all that the fleet has fitted so far")
				return nil
			}
			return coefficientTable(a.Out, answer.Coefficients)
		}}
	read.add(get)
	read.addRevision(get)
	read.addSize(get)
	c.AddCommand(get, a.coefficientHistoryCommand(), a.exportCommand(), a.importCommand(), a.watchCommand())
	return c
}

// coefficientTable shows each term of each group and target with its interval,
// which is in the value's unit.
func coefficientTable(w io.Writer, all []proto.Coefficients) error {
	return cli.Groups(w, all, func(t *cli.Table, c proto.Coefficients) {
		target := fmt.Sprintf("  %s L%s B%s", c.Target, cli.Span(c.Domain.SeqLen), cli.Span(c.Domain.Batch))
		residual := fmt.Sprintf("%.2f %%", 100*c.ResidualMaxRel)
		for _, term := range c.Terms {
			value, unit := termValue(term.Value, term.Unit)
			lo, _ := termValue(term.Lo, term.Unit)
			hi, _ := termValue(term.Hi, term.Unit)
			t.Row(target, residual, term.Name, value, lo+" .. "+hi, unit)
			target, residual = " ", " "
		}
	}, "  TARGET", "WORST RESIDUAL", "TERM", "VALUE", "INTERVAL", "UNIT")
}

// termValue shows a constant in MiB, and a factor in bytes per unit.
func termValue(v float64, unit string) (value, shown string) {
	if unit == "bytes" {
		return strconv.FormatFloat(v/(1<<20), 'f', 1, 64), "MiB"
	}
	return strconv.FormatFloat(v, 'g', 5, 64), unit
}
