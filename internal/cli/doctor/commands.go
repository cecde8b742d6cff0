// Package doctor holds the commands that explain an out-of-memory error. They parse
// flags and print; decisions belong to the packages that they call. Start reading at
// Commands.
package doctor

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{a.doctorCommand()}
}
