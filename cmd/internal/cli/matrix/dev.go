package matrix

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/devfleet"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
	"github.com/oomfleet/oomfleet/matrix"
)

const devHelp = `Run NATS, a coordinator and agents as separate processes on this machine, with
temporary data. The API listens on 127.0.0.1:7400, the other commands' default, unless
that port is taken.

Simulated agents (the default) replay recordings of ESMFold and need no GPU; their
results are marked simulated. With --submit the fleet exits when the sweep finishes.
Add --stay to keep it and its web page running, and --data-dir to keep its results.

With --agent gpu it first names the card, its free memory, the driver and torch, and
stops if that torch cannot drive the card.

Virtual agents (--agent virtual --gpu NAME) need no GPU either. They run the real jobs
under real caps, with a C compiler and a CUDA build of torch, but compute nothing. Their
results are marked simulated and have no timings. What your jobs save is rubbish, so they
run in a sandbox without network, which leaves your files as they are.

On a busy machine the start can take long. Dev waits while a process uses the processor,
for half an hour or a little more, and says every 30 seconds what the process is doing.`

// devOptions are the flags of dev.
type devOptions struct {
	cfg                       devfleet.Config
	what                      submission
	submit, pythonPath, model string
	commands                  []string
	noSandbox                 bool
}

func (a *app) devCommand() *cobra.Command {
	var o devOptions
	c := &cobra.Command{Use: "dev", Short: "Run a whole fleet on this machine", Args: cobra.NoArgs,
		Long: devHelp,
		Example: "  fleetctl dev --submit esmfold-small\n" +
			"  fleetctl dev --agent gpu --submit esmfold-gpu --data-dir results --stay",
		RunE: func(cmd *cobra.Command, _ []string) error { return a.checkAndRunDev(cmd.Context(), o) },
	}

	f := c.Flags()
	f.StringVar(&o.submit, "submit", "", "matrix file or example to run; the fleet exits when the sweep finishes")
	f.BoolVar(&o.what.stay, "stay", false, "with --submit: keep the fleet and its web page running until Ctrl-C")
	f.StringArrayVar(&o.what.set, "set", nil,
		"override a key of the matrix, like axes.seq_len=128,256; may be repeated")
	f.StringVar((*string)(&o.cfg.Agent), "agent", "sim",
		"sim: simulated GPUs with two driver versions; gpu: this machine's GPU; virtual: real jobs on a virtual --gpu")
	f.StringVar(&o.model, "gpu", "", node.VirtualGPUUsage)
	f.BoolVar(&o.noSandbox, "no-sandbox", false, node.NoSandboxUsage)
	f.IntVar(&o.cfg.Agents, "agents", 0,
		"number of agents (default 2 simulated, or 1 on the first GPU; more GPU agents take one card each)")
	f.IntVar(&o.cfg.Coordinators, "coordinators", 1, "number of coordinators: 1 or 3")
	f.BoolVar(&o.cfg.Secure, "secure", false, "require API tokens, and use TLS everywhere")
	f.StringVar(&o.cfg.DataDir, "data-dir", "", "keep all data here (default: temporary, removed at the end)")
	f.StringVar(&o.what.python, "python", "python3",
		"interpreter with torch, and transformers for ESMFold; for --agent gpu or virtual")
	cli.ExplainFlag(c, &a.explain, sweepDetails)
	f.StringArrayVar(&o.commands, "command", nil, node.CommandUsage)
	f.StringVar(&o.pythonPath, "python-path", "", "folder with your own workload's module, for --agent gpu or virtual")
	return c
}

// checkAndRunDev checks the flags and the machine, and then runs the fleet.
func (a *app) checkAndRunDev(ctx context.Context, o devOptions) error {
	if _, err := node.ParseCommands(o.commands); err != nil {
		return err
	}

	var err error
	if o.cfg.AgentArgs, err = listGPUFlags(o.cfg, o.model, o.noSandbox); err != nil {
		return err
	}
	if o.cfg.Agent != devfleet.AgentSim {
		o.cfg.AgentArgs = append(o.cfg.AgentArgs, listJobFlags(o.commands, o.what.python, o.pythonPath)...)
	}

	o.cfg.API = cli.Home
	if err := o.cfg.Validate(); err != nil {
		return exitcode.WrongInput(err)
	}
	if o.submit != "" {
		if err := a.readSubmission(o.submit, &o.what); err != nil {
			return err
		}
	}

	hasOwnJobs := len(o.commands) > 0 || o.pythonPath != ""
	usesSandbox := o.cfg.Agent == devfleet.AgentVirtual && !o.noSandbox && hasOwnJobs
	if usesSandbox {
		a.Warn(sandbox.DescribeLimits())
	}
	if o.cfg.Agent == devfleet.AgentGPU {
		if err := node.InspectMachine(ctx, a.Err, o.what.python, o.pythonPath, o.cfg.Agents); err != nil {
			return err
		}
	}
	return a.runDev(ctx, o.cfg, o.what)
}

// listGPUFlags returns the flags that give an agent its virtual GPU, and that turn off its sandbox.
func listGPUFlags(cfg devfleet.Config, model string, noSandbox bool) (flags []string, err error) {
	card, err := node.FindVirtualCard(model, "--agent virtual", cfg.Agent == devfleet.AgentVirtual)
	if err != nil {
		return nil, err
	}
	if noSandbox && cfg.Agent == devfleet.AgentSim {
		return nil, exitcode.Usagef("a simulated GPU runs no jobs: leave out --no-sandbox, or choose another --agent")
	}

	if card.Name != "" {
		flags = append(flags, "--gpu", card.Name)
	}
	if noSandbox {
		flags = append(flags, "--no-sandbox")
	}
	return flags, nil
}

// listJobFlags returns the flags that give an agent the user's jobs.
func listJobFlags(commands []string, python, pythonPath string) (flags []string) {
	for _, command := range commands {
		flags = append(flags, "--command", command)
	}
	flags = append(flags, "--python", python)
	if pythonPath != "" {
		flags = append(flags, "--python-path", pythonPath)
	}
	return flags
}

// readSubmission reads the matrix in a file or, if there is no such file, the example of that name.
func (a *app) readSubmission(name string, what *submission) error {
	example, isExample := deploy.Example(name)
	info, err := os.Stat(name)
	isFile := err == nil && !info.IsDir() // the data folder may have the example's name
	if isExample && !isFile {
		what.source = []byte(example)
	} else {
		what.source, err = a.readSource(name)
		if err != nil {
			return err
		}
	}
	parsed, err := matrix.Parse(what.source, matrix.Options{Set: what.set, New: true})
	if err != nil {
		return badMatrix(name, err)
	}
	what.workload = parsed.Workload.Name
	return nil
}
