package serve

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

// virtualCommand runs this project's own checks on a virtual GPU. It neither records nor
// isolates the command; users have `measure --no-gpu`.
func (a *app) virtualCommand() *cobra.Command {
	var name string
	var o virtualgpu.Options
	c := &cobra.Command{Use: "virtual --gpu NAME -- COMMAND...", Args: cobra.MinimumNArgs(1), RunE: func(cmd *cobra.Command, args []string) (err error) {
		if o.Card, err = virtualgpu.FindCard(name); err != nil {
			return exitcode.WrongInput(err)
		}
		if o.Folder, err = os.MkdirTemp("", "fleetctl-virtual-"); err != nil {
			return fmt.Errorf("make a folder for the virtual GPU: %w", err)
		}
		defer os.RemoveAll(o.Folder)
		gpu, err := virtualgpu.Open(cmd.Context(), o)
		if err != nil {
			return err
		}
		job := exec.CommandContext(cmd.Context(), args[0], args[1:]...)
		job.Env, job.Stdin, job.Stdout, job.Stderr = gpu.Environ(os.Environ()), a.In, a.Out, a.Err
		ended := job.Run()
		guesses, err := gpu.Guesses()
		for _, guess := range guesses {
			fmt.Fprintf(a.Err, "fleetctl: guessed (%s): %s\n", guess.Kind, guess.What)
		}
		return errors.Join(ended, err)
	}}
	c.Flags().SetInterspersed(false)
	c.Flags().StringVar(&name, "gpu", "", "the card, like \"RTX 5090\"")
	c.Flags().BoolVar(&o.Limited, "limited", false, "refuse memory when the card is full")
	c.Flags().BoolVar(&o.NoValues, "no-values", false, "compute nothing on the processor")
	return c
}
