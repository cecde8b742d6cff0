// Package quota holds the commands that ask what a job needs and what fits, and hand
// the answers to schedulers. They parse flags and print; decisions belong to the
// packages that they call. Start reading at Commands.
package quota

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.quotaCommand(), a.slurmCommand(), a.webhookCommand()}
}
