package measure

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/measure"
)

type runFlags struct {
	cap string
}

func (a *app) runCommand() *cobra.Command {
	var f runFlags
	c := &cobra.Command{Use: "run [flags] -- COMMAND [ARGUMENT]...", Short: "Run a PyTorch job under a GPU memory cap", Args: cobra.MinimumNArgs(1),
		Long: `Run starts a command with PyTorch's allocator capped at the same number of bytes on any
GPU. The cap holds for each Python process and GPU; the script may lower it, but not
raise it. Output, exit code and signals are the command's own.`,
		Example: "  fleetctl run --cap 11126MiB -- python job.py",
		RunE:    func(cmd *cobra.Command, args []string) error { return a.runJob(cmd.Context(), &f, args) }}
	c.Flags().SetInterspersed(false) // what follows the command is the command's
	cli.AmountFlag(c, &f.cap, "cap", "cap for PyTorch's allocator, like 11126MiB")
	return c
}

func (a *app) runJob(_ context.Context, f *runFlags, command []string) error {
	limit, err := cli.ParseAmountFlag("--cap", f.cap)
	if err != nil {
		return err
	}
	if limit == 0 {
		return exitcode.Usagef("give --cap AMOUNT")
	}
	return withExitCode(measure.RunCapped(a.newJob(command), limit))
}
