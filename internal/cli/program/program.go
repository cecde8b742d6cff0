package program

import "github.com/spf13/cobra"

func (a *app) programCommand() *cobra.Command {
	c := &cobra.Command{Use: "program", Short: "Build a memory model from small runs, and predict larger ones"}
	c.AddCommand(a.buildCommand(), a.predictCommand())
	return c
}
