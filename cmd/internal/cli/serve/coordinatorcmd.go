package serve

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/devfleet"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// exitRemoved is the exit code of a coordinator that a recovery has removed. Its systemd unit restarts it after
// any other failure.
const exitRemoved = 4

func (a *app) coordinatorCommand() *cobra.Command {
	var file, id string
	var child, checkRemoved bool
	c := &cobra.Command{Use: "coordinator", Short: "Run a coordinator", Args: cobra.NoArgs,
		Long: `Run one of the coordinators in the configuration file. If it lists three, start one
for each --id; the fleet then keeps working when any one fails.

A coordinator that "cluster recover" has removed exits with 4, and need not be restarted.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if checkRemoved {
				return node.CheckNotRemoved(file, id)
			}
			// Before it waits for NATS and S3, which a removed one may no longer reach.
			if err := node.CheckNotRemoved(file, id); err != nil {
				return &exitcode.Error{Code: exitRemoved, Err: err}
			}
			err := a.runCoordinator(cmd.Context(), file, id, child)
			if err != nil && node.CheckNotRemoved(file, id) != nil {
				return &exitcode.Error{Code: exitRemoved, Err: err}
			}
			return err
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

func (a *app) runCoordinator(ctx context.Context, file, id string, child bool) error {
	fleet, me, err := node.LoadCoordinator(file, id)
	if err != nil {
		return err
	}
	if err := fleet.Exposed(); err != nil {
		return exitcode.WrongInput(err)
	}
	if child {
		ctx = untilParentEnds(ctx)
	}
	process := a.process()
	process.IsTrial = child && os.Getenv(devfleet.EnvNoRealGPU) != ""
	return process.RunCoordinator(ctx, file, fleet, me, func() {
		if child {
			a.ready(me.API)
		}
	})
}
