// Package program holds the commands that build a memory model from recordings and
// predict with it. They parse flags and print; decisions belong to the packages that
// they call. Start reading at Commands.
package program

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

type app struct{ *cli.App }

// Commands returns this package's top-level commands.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	c := &cobra.Command{Use: "program", Short: "Build a memory model from small runs, and predict larger ones"}
	c.AddCommand(a.buildCommand(), a.predictCommand())
	return []*cobra.Command{c}
}
