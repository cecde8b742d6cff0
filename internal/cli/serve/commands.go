// Package serve holds the commands that run a coordinator, an agent or a bundled
// server. They parse flags and print; decisions belong to the packages that they call.
// Start reading at Commands.
package serve

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.coordinatorCommand(), a.agentCommand(), a.internalCommand(), a.queueCommand(), a.storeCommand()}
}
