// Package measure holds the commands that run a user's job and report the memory that
// it needs. They parse flags and print; decisions belong to the packages that they
// call. Start reading at Commands.
package measure

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.measureCommand(), a.runCommand()}
}
