// Package setup holds the commands that create and check a fleet's configuration and
// credentials. They parse flags and print; decisions belong to the packages that they
// call. Start reading at Commands.
package setup

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	token := cli.NewGroup("token", "Create API tokens", a.tokenNewCommand())
	config := cli.NewGroup("config", "Write and check a fleet's configuration", a.configInitCommand(), a.configCheckCommand())
	return []*cobra.Command{token, a.secureCommand(), config}
}
