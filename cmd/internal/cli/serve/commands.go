// Package serve holds the commands that run a coordinator, an agent or a bundled
// server. They parse flags and print; decisions belong to the packages that they call.
// Start reading at Commands.
package serve

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
)

type app struct{ *cli.App }

// process returns what a coordinator or agent needs to know of this process.
func (a *app) process() *node.Process {
	return &node.Process{Version: a.Version, Log: a.Logger(), Events: a.EventLog()}
}

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.coordinatorCommand(), a.agentCommand(), a.internalCommand(), a.queueCommand(), a.storeCommand()}
}
