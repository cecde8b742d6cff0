package serve

import (
	"cmp"
	"fmt"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

const agentHelp = `Run an agent. It uses one GPU (--card) and takes the tasks for that GPU model and
driver. It needs a Python with torch, and with transformers for ESMFold.

With --all-cards, one process runs an agent for each GPU of the machine, or for each in
CUDA_VISIBLE_DEVICES. A GPU whose agent cannot start is tried again while the others work.
The process ends when no agent is left: with 0 if all were drained, and otherwise with an error.

A matrix can also run your own commands. Those in the configuration file run in that
file's folder; those given with --command run in the current folder. In both, "python"
means --python. Commands inherit few environment variables: to set more, start the
command with env NAME=VALUE. The agent takes up a change of commands or files in the
configuration within seconds. If the file is broken, it keeps the previous ones.
A command with arguments for a sweep runs in a sandbox, which leaves your files as they are.

With --virtual --gpu NAME it needs no GPU, but a C compiler and a CUDA build of torch.
Jobs allocate as on that card and compute nothing. Results are marked simulated and have
no timings. What commands and workload functions save is rubbish, so they run in a sandbox
without network: later runs see it, but your files stay. With --no-sandbox it runs only the
commands of --command.

With --only-when-idle it shares the GPU. When another process appears, the agent ends its
run and frees its memory within 2 s, and the task goes back without costing an attempt.
A job that needs that memory sooner can still fail, above all beside a device quota, which
fills the card. Computing processes count as busy, but a quiet desktop's steady use of up to
3 GiB does not, nor a quiet program of up to 1 GiB that also draws. A container hides other
processes, so the agent goes by the card's used memory: up to 1 GiB counts as a desktop if
the GPU is not computing, and if it was there at the start or has been steady for 5 minutes.
It refuses a GPU in compute mode EXCLUSIVE_PROCESS, where no job could start beside it.

On SIGTERM or Ctrl-C the agent takes no more work and waits up to --drain-time for the
current run. Then it stops the run, requeues the task and exits with 0.`

func (a *app) agentCommand() *cobra.Command {
	var f node.AgentOptions
	var virtual bool
	var model string
	var oddities []string
	c := &cobra.Command{Use: "agent", Short: "Run an agent for one GPU, or one for each", Args: cobra.NoArgs,
		Long: agentHelp,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := refuseRivalFlags(cmd)
			if err != nil {
				return err
			}
			if f.Virtual, err = node.FindVirtualCard(model, "--virtual", virtual); err != nil {
				return err
			}
			if f.NoSandbox && f.Sim {
				return exitcode.Usagef("a simulated GPU runs no jobs: leave out --no-sandbox")
			}
			if err := cmp.Or(checkHost(f.Host), readSimFlags(cmd, &f, oddities)); err != nil {
				return err
			}
			if cmd.Flags().Changed("resume-after") && (!f.OnlyWhenIdle || f.ResumeAfter <= 0) {
				return exitcode.Usagef("--resume-after needs --only-when-idle and a time above zero, like 2m")
			}
			fleet, err := cli.ReadProtected(f.Config)
			if err != nil {
				return err
			}
			ctx := cmd.Context()
			if f.Child {
				ctx = untilParentEnds(ctx)
				f.Ready = a.ready
			}
			return a.process().RunAgent(ctx, fleet, f)
		}}
	fl := c.Flags()
	fl.StringVar(&f.Config, "config", "", "the fleet's configuration file (required)")
	fl.StringVar(&f.WorkDir, "work-dir", "", "the agent's working folder (default: in the user's cache folder)")
	fl.StringVar(&f.Host, "host", "", "host name to report, such as a pod's node (default: this machine's)")
	fl.StringVar(&f.MetricsAddr, "metrics-addr", "127.0.0.1:0", "host:port for /metrics and /healthz")
	fl.StringVar(&f.Python, "python", "python3", "Python interpreter that runs the jobs")
	fl.StringVar(&f.PythonPath, "python-path", "", "folder with your own workload's module")
	fl.StringArrayVar(&f.Commands, "command", nil, node.CommandUsage)
	fl.StringVar(&f.Card, "card", "", "which GPU: nvidia-smi's index, or a UUID like GPU-... (default: the first that CUDA_VISIBLE_DEVICES allows)")
	fl.BoolVar(&f.AllCards, "all-cards", false, "run an agent for each GPU of this machine")
	fl.BoolVar(&virtual, "virtual", false, "run the real jobs on a virtual GPU; all results are marked simulated")
	fl.StringVar(&model, "gpu", "", node.VirtualGPUUsage)
	fl.BoolVar(&f.NoSandbox, "no-sandbox", false, node.NoSandboxUsage)
	fl.BoolVar(&f.Sim, "sim", false, "simulate the GPU; all results are marked simulated")
	fl.StringVar(&f.SimDriver, "sim-driver", "", "driver to simulate, from the configuration's simulated list (default: the first)")
	fl.IntVar(&f.SimCard, "sim-card", 0, "index of the simulated GPU; with the same --work-dir, it keeps its id under another driver")
	fl.StringArrayVar(&oddities, "sim-odd", nil, "make the simulated GPU differ from the others: "+sim.OddUsage+"; may be repeated")
	fl.StringArrayVar(&f.SimArgs, "sim-arg", nil, "argument for the simulated runner; may be repeated (tests)")
	fl.DurationVar(&f.Drain, "drain-time", 20*time.Second, "how long to wait for the current run after SIGTERM or Ctrl-C")
	fl.DurationVar(&f.Idle, "idle-timeout", 0, "exit with 0 after this long without a task, like 5m; useful in a batch job (default: never)")
	fl.BoolVar(&f.OnDemand, "on-demand", false,
		"this agent runs only when needed, so the fleet does not warn when it stays offline")
	fl.BoolVar(&f.OnlyWhenIdle, "only-when-idle", false, "work only while no other process uses the GPU")
	fl.DurationVar(&f.ResumeAfter, "resume-after", agent.DefaultResumeAfter, "with --only-when-idle: how long the GPU must be idle before work resumes")
	fl.StringVar(&f.SimNeighbour, "sim-neighbour", "", "file that says what another process holds of the simulated GPU (tests)")
	fl.MarkHidden("sim-neighbour")
	fl.BoolVar(&f.Child, "child", false, "")
	fl.MarkHidden("child")
	fl.MarkHidden("sim-arg")
	c.MarkFlagRequired("config")
	return c
}

// refuseRivalFlags fails if two flags choose the GPU in different ways.
func refuseRivalFlags(cmd *cobra.Command) error {
	for _, rivals := range []struct{ one, other, advice string }{
		{"all-cards", "card", "leave out --card to use every GPU, or --all-cards to use only that one"},
		{"virtual", "card", "leave out --card to use a virtual GPU, or --virtual to use that real one"},
		{"virtual", "sim", "keep --virtual to run the real jobs, or --sim to replay recordings"},
	} {
		if cmd.Flags().Changed(rivals.one) && cmd.Flags().Changed(rivals.other) {
			return fmt.Errorf("--%s and --%s exclude each other: %s", rivals.one, rivals.other, rivals.advice)
		}
	}
	return nil
}

// hostName matches the names of machines and of Kubernetes nodes.
var hostName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$`)

func checkHost(host string) error {
	if host != "" && !hostName.MatchString(host) {
		return exitcode.Usagef("--host %.80q is not a host name: use letters, digits, dots, dashes and underscores", host)
	}
	return nil
}

// readSimFlags checks the flags of a simulated GPU, and reads the values of --sim-odd.
func readSimFlags(cmd *cobra.Command, f *node.AgentOptions, oddities []string) error {
	for _, name := range []string{"sim-driver", "sim-card", "sim-odd"} {
		if cmd.Flags().Changed(name) && !f.Sim {
			return exitcode.Usagef("--%s is only for a simulated GPU, not for a real or a virtual one: add --sim, or leave it out", name)
		}
	}
	for _, value := range oddities {
		if err := f.SimOdd.Set(value); err != nil {
			return exitcode.Usagef("--sim-odd %s: %w", value, err)
		}
	}
	return nil
}
