// Package coefficients holds the commands that read and write the coefficients of a fleet. They
// parse flags and print; decisions belong to the packages that they call. Start reading at Commands.
package coefficients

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
	return []*cobra.Command{coefficients}
}
