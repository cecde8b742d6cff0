// Package cluster holds the commands that manage a running fleet's coordinators, agents
// and backups. They parse flags and print; decisions belong to the packages that they
// call. Start reading at Commands.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	agents := a.NewFleetGroup("agents", "List, check, drain and forget the agents on GPU nodes",
		a.agentsListCommand(), a.agentsCheckCommand(), a.agentsDrainCommand(), a.agentsForgetCommand())
	cluster := a.NewFleetGroup("cluster", "Manage the coordinators: status, membership, backup and restore",
		a.clusterStatusCommand(), a.clusterJoinCommand(), a.clusterRemoveCommand(), a.clusterRecoverCommand(), a.backupCommand(), a.restoreCommand())
	return []*cobra.Command{agents, cluster}
}
