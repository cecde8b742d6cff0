package serve

import (
	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func (a *app) coordinatorCommand() *cobra.Command {
	var file, id string
	var child, checkRemoved bool
	c := &cobra.Command{Use: "coordinator", Short: "Run a coordinator", Args: cobra.NoArgs,
		Long: `Run one of the coordinators in the configuration file. If it lists three, start one
for each --id; the fleet then keeps working when any one fails.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if checkRemoved {
				return node.CheckNotRemoved(file, id)
			}
			fleet, me, err := node.LoadCoordinator(file, id)
			if err != nil {
				return err
			}
			if err := fleet.Exposed(); err != nil {
				return exitcode.WrongInput(err)
			}
			ctx := cmd.Context()
			if child {
				ctx = untilParentEnds(ctx)
			}
			return a.process().RunCoordinator(ctx, file, fleet, me, func() {
				if child {
					a.ready(me.API)
				}
			})
		}}
	c.Flags().StringVar(&file, "config", "", "the fleet's configuration file (required)")
	c.Flags().StringVar(&id, "id", "", "this coordinator's id in the configuration (required if there are several)")
	c.Flags().BoolVar(&checkRemoved, "check-removed", false,
		"start nothing, and exit with 1 only if cluster recover has removed this coordinator")
	c.Flags().BoolVar(&child, "child", false, "")
	c.Flags().MarkHidden("child")
	c.MarkFlagRequired("config")
	return c
}
