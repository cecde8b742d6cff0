// Package fit holds the commands that fit coefficients to runs and predict with them, without a fleet.
// They parse flags and print; decisions belong to the packages that they call. Start reading at Commands.
package fit

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	fit := cli.NewGroup("fit", "Derive a memory formula from measured peaks, without a fleet", a.fitRunsCommand(), a.fitPredictCommand())
	return []*cobra.Command{fit}
}
