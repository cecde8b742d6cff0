// Package matrix holds the commands that submit, follow and compare sweeps, and start a
// fleet on one machine. They parse flags and print; decisions belong to the packages
// that they call. Start reading at Commands.
package matrix

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct {
	*cli.App
	// fleetStops says that the fleet ends with this command, so that nothing can be asked of it afterwards.
	fleetStops bool
	// explain is the flag of the commands that show a sweep.
	explain bool
}

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{App: shared}
	matrix := a.NewFleetGroup("matrix", "Run and compare sweeps over lengths, batch sizes and drivers",
		a.matrixExpandCommand(), a.matrixSubmitCommand(), a.matrixStatusCommand(), a.matrixListCommand(), a.matrixCancelCommand(), a.matrixSchemaCommand(),
		a.matrixDiffCommand(), a.matrixAcknowledgeCommand(), a.retractCommand(), a.removeCommand(), a.matrixExampleCommand())
	return []*cobra.Command{a.devCommand(), matrix}
}
