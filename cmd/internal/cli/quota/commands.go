// Package quota holds the commands that ask what a job needs and what fits, and hand
// the answers to schedulers. They parse flags and print; decisions belong to the
// packages that they call. Start reading at Commands.
package quota

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	quota := a.NewFleetGroup("quota", "What a job needs, and what fits a card",
		a.quotaRecommendCommand(), a.quotaMaxCommand("seq-len"), a.quotaMaxCommand("batch"), a.quotaReplicasCommand())
	slurm := a.NewFleetGroup("slurm", "Let Slurm give jobs their share of a GPU", a.slurmTableCommand())
	return []*cobra.Command{quota, slurm, a.webhookCommand()}
}
