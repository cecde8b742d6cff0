// Package fit holds the commands that fit coefficients to runs, and read and write
// those of a fleet. They parse flags and print; decisions belong to the packages that
// they call. Start reading at Commands.
package fit

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	coefficients := a.NewFleetGroup("coefficients", "Show, export and import the fleet's fitted memory formulas",
		a.getCommand(), a.coefficientHistoryCommand(), a.exportCommand(), a.importCommand(), a.watchCommand(), a.retractCommand())
	fit := cli.NewGroup("fit", "Derive a memory formula from measured peaks, without a fleet", a.fitRunsCommand(), a.fitPredictCommand())
	return []*cobra.Command{coefficients, fit}
}
