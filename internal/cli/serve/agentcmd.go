package serve

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/config"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/internal/node"
)

func (a *app) agentCommand() *cobra.Command {
	f := node.AgentOptions{Ready: a.ready}
	c := &cobra.Command{Use: "agent", Short: "Run an agent for one GPU", Args: cobra.NoArgs,
		Long: `Run an agent: it works for one card, named by --card, and pulls the tasks of that
card's model and driver. The runner is a Python program that fleetctl carries;
it needs torch, and transformers for ESMFold.

A matrix may name the configuration's commands, which run in the folder of that
file, and those of --command, which run in this one. "python" there is --python.
They get little of the agent's environment: begin with env NAME=VALUE for more.

Asked to end by SIGTERM or Ctrl-C, it takes no more work, lets its run go on for
--drain-time, then ends it and hands its task to others, and exits with 0.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fleet, err := config.Read(f.Config)
			if err != nil {
				return exitcode.WrongInput(err)
			}
			if err := fleet.Exposed(); err != nil {
				return exitcode.WrongInput(err)
			}
			ctx := cmd.Context()
			if f.Child {
				ctx = untilParentEnds(ctx)
			}
			return a.Process().RunAgent(ctx, fleet, f)
		}}
	fl := c.Flags()
	fl.StringVar(&f.Config, "config", "", "the fleet's configuration file (required)")
	fl.StringVar(&f.WorkDir, "work-dir", "", "the agent's own folder (default: in the user's cache folder)")
	fl.StringVar(&f.MetricsAddr, "metrics-addr", "127.0.0.1:0", "host:port for /metrics and /healthz")
	fl.StringVar(&f.Python, "python", "python3", "interpreter that runs the model")
	fl.StringVar(&f.PythonPath, "python-path", "", "folder with your own workload's module")
	fl.StringArrayVar(&f.Commands, "command", nil, node.CommandUsage)
	fl.StringVar(&f.Card, "card", "", "which GPU: an index, or a UUID like GPU-... (default: the first)")
	fl.BoolVar(&f.Sim, "sim", false, "simulate the GPU; all results are marked simulated")
	fl.StringVar(&f.SimDriver, "sim-driver", "", "simulated driver, one of the configuration's (default: its first)")
	fl.IntVar(&f.SimCard, "sim-card", 0, "number of the simulated card, to tell several apart")
	fl.StringArrayVar(&f.SimArgs, "sim-arg", nil, "argument for the simulated runner; may be repeated (tests)")
	fl.DurationVar(&f.Drain, "drain-time", 20*time.Second, "for how long a run may go on when the agent is asked to end (SIGTERM, Ctrl-C)")
	fl.DurationVar(&f.Idle, "idle-timeout", 0, "exit with 0 after so long without a task, like 5m: for an agent in a batch job (default: never)")
	fl.BoolVar(&f.Child, "child", false, "")
	fl.MarkHidden("child")
	fl.MarkHidden("sim-arg")
	c.MarkFlagRequired("config")
	return c
}
