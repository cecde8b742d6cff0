package matrix

import (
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

func (a *app) devCommand() *cobra.Command {
	var cfg devfleet.Config
	var submit, pythonPath, model string
	var commands []string
	var what submission
	var noSandbox bool
	c := &cobra.Command{Use: "dev", Short: "Run a whole fleet on this machine", Args: cobra.NoArgs,
		Long: devHelp,
		Example: "  fleetctl dev --submit esmfold-small\n" +
			"  fleetctl dev --agent gpu --submit esmfold-gpu --data-dir results --stay",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := node.ParseCommands(commands); err != nil {
				return err
			}
			card, err := node.FindVirtualCard(model, "--agent virtual", cfg.Agent == devfleet.AgentVirtual)
			if err != nil {
				return err
			}
			if card.Name != "" {
				cfg.AgentArgs = []string{"--gpu", card.Name}
			}
			if noSandbox && card.Name == "" {
				return exitcode.Usagef("--no-sandbox is only for a virtual GPU: add --agent virtual, or leave it out")
			}
			if noSandbox {
				cfg.AgentArgs = append(cfg.AgentArgs, "--no-sandbox")
			}
			if cfg.Agent != devfleet.AgentSim {
				cfg.AgentArgs = append(cfg.AgentArgs, listJobFlags(commands, what.python, pythonPath)...)
			}
			cfg.API = cli.Home
			if err := cfg.Validate(); err != nil {
				return exitcode.WrongInput(err)
			}
			if submit != "" {
				if err := a.readSubmission(submit, &what); err != nil {
					return err
				}
			}
			hasOwnJobs := len(commands) > 0 || pythonPath != ""
			if card.Name != "" && !noSandbox && hasOwnJobs {
				a.Warn(sandbox.DescribeLimits())
			}
			if cfg.Agent == devfleet.AgentGPU {
				if err := node.InspectMachine(cmd.Context(), a.Err, what.python, pythonPath, cfg.Agents); err != nil {
					return err
				}
			}
			return a.runDev(cmd.Context(), cfg, what)
		}}
	f := c.Flags()
	f.StringVar(&submit, "submit", "", "matrix file or example to run; the fleet exits when the sweep finishes")
	f.BoolVar(&what.stay, "stay", false, "with --submit: keep the fleet and its web page running until Ctrl-C")
	f.StringArrayVar(&what.set, "set", nil, "override a key of the matrix, like axes.seq_len=128,256; may be repeated")
	f.StringVar((*string)(&cfg.Agent), "agent", "sim", "sim: simulated GPUs with two driver versions; gpu: this machine's GPU; virtual: real jobs on a virtual --gpu")
	f.StringVar(&model, "gpu", "", node.VirtualGPUUsage)
	f.BoolVar(&noSandbox, "no-sandbox", false, node.NoSandboxUsage)
	f.IntVar(&cfg.Agents, "agents", 0, "number of agents (default 2 simulated, or 1 on the first GPU; more GPU agents take one card each)")
	f.IntVar(&cfg.Coordinators, "coordinators", 1, "number of coordinators: 1 or 3")
	f.BoolVar(&cfg.Secure, "secure", false, "require API tokens, and use TLS everywhere")
	f.StringVar(&cfg.DataDir, "data-dir", "", "keep all data here (default: temporary, removed at the end)")
	f.StringVar(&what.python, "python", "python3",
		"interpreter with torch, and transformers for ESMFold; for --agent gpu or virtual")
	cli.ExplainFlag(c, &a.explain, sweepDetails)
	f.StringArrayVar(&commands, "command", nil, node.CommandUsage)
	f.StringVar(&pythonPath, "python-path", "", "folder with your own workload's module, for --agent gpu or virtual")
	return c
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
