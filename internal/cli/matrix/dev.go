package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
	"github.com/oomfleet/oomfleet/internal/fleet/devfleet"
	"github.com/oomfleet/oomfleet/internal/fleet/node"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func (a *app) devCommand() *cobra.Command {
	var cfg devfleet.Config
	var submit, python, pythonPath, model string
	var commands []string
	var what submission
	c := &cobra.Command{Use: "dev", Short: "Run a whole fleet on this machine", Args: cobra.NoArgs,
		Long: `Run NATS, a coordinator and agents as separate processes on this machine, with
temporary data. The API listens on 127.0.0.1:7400, the other commands' default, unless
that port is taken.

Simulated agents (the default) replay recordings of ESMFold and need no GPU; their
results are marked simulated. With --submit the fleet exits when the sweep finishes.
Add --stay to keep it and its web page running.

Virtual agents (--agent virtual --gpu NAME) need no GPU either. They run the real jobs
under real caps, with a C compiler and a CUDA build of torch, but compute nothing. Their
results are marked simulated and have no timings; what a --command saves is rubbish.`,
		Example: "  fleetctl matrix example | fleetctl dev --submit -\n  fleetctl matrix example esmfold-gpu | fleetctl dev --agent gpu --submit - --json",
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
			if cfg.Agent != devfleet.AgentSim {
				for _, command := range commands {
					cfg.AgentArgs = append(cfg.AgentArgs, "--command", command)
				}
				cfg.AgentArgs = append(cfg.AgentArgs, "--python", python)
				if pythonPath != "" {
					cfg.AgentArgs = append(cfg.AgentArgs, "--python-path", pythonPath)
				}
			}
			cfg.API = cli.Home
			if err := cfg.Validate(); err != nil {
				return exitcode.WrongInput(err)
			}
			if submit != "" {
				if what.source, err = a.readMatrix(submit, what.set); err != nil {
					return err
				}
			}
			return a.runDev(cmd.Context(), cfg, what)
		}}
	f := c.Flags()
	f.StringVar(&submit, "submit", "", "matrix file to run; the fleet exits when the sweep finishes")
	f.BoolVar(&what.stay, "stay", false, "with --submit: keep the fleet and its web page running until Ctrl-C")
	f.StringArrayVar(&what.set, "set", nil, "override a key of the matrix, like axes.seq_len=128,256; may be repeated")
	f.StringVar((*string)(&cfg.Agent), "agent", "sim", "sim: simulated GPUs with two driver versions; gpu: this machine's GPU; virtual: real jobs on a virtual --gpu")
	f.StringVar(&model, "gpu", "", node.VirtualGPUUsage)
	f.IntVar(&cfg.Agents, "agents", 0, "number of agents (default 2 simulated, or 1 on the first GPU; more GPU agents take one card each)")
	f.IntVar(&cfg.Coordinators, "coordinators", 1, "number of coordinators: 1 or 3")
	f.BoolVar(&cfg.Secure, "secure", false, "require API tokens, and use TLS everywhere")
	f.StringVar(&cfg.DataDir, "data-dir", "", "keep all data here (default: temporary, removed at the end)")
	f.StringVar(&python, "python", "python3", "interpreter with torch and transformers, for --agent gpu or virtual")
	f.StringArrayVar(&commands, "command", nil, node.CommandUsage)
	f.StringVar(&pythonPath, "python-path", "", "folder with your own workload's module, for --agent gpu or virtual")
	return c
}

// submission is what a fleet on this machine is started for.
type submission struct {
	source []byte // of a matrix; nil for none
	set    []string
	stay   bool // once it is settled
}

// runDev runs the fleet, and a matrix on it if there is one.
func (a *app) runDev(ctx context.Context, cfg devfleet.Config, what submission) error {
	var err error
	if cfg.Binary, err = os.Executable(); err != nil {
		return fmt.Errorf("find the fleetctl executable: %w", err)
	}
	fleet, err := devfleet.New(cfg)
	if err != nil {
		return err
	}
	fmt.Fprintln(a.Err, "starting a fleet on this machine: NATS, a trace store, coordinators and agents")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- fleet.Run(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-fleet.Ready():
	}
	if what.source == nil {
		fmt.Fprintf(a.Err, "fleet is up; use it with:\n  export OOMFLEET_SERVER=%s\n", fleet.API())
		if cfg.Secure {
			fmt.Fprintf(a.Err, "  export %s=%s %s=%s\n", cli.EnvTokenFile, fleet.TokenFile(), cli.EnvCA, fleet.CAFile())
		}
		fmt.Fprintf(a.Err, "logs: %s\n", fleet.Logs())
		a.tellPage(fleet)
		return <-ended
	}
	failed := make(chan error, 1)
	go func() { failed <- a.submitAndFollow(ctx, fleet, cfg.Agent, what) }()
	select {
	case err := <-ended: // the fleet broke under the sweep; its error says why
		cancel()
		return cmp.Or(err, <-failed)
	case err := <-failed:
		if what.stay && ctx.Err() == nil {
			a.tellPage(fleet)
			return errors.Join(<-ended, err)
		}
		cancel()
		stopped := <-ended
		if cmp.Or(err, stopped) == nil && !what.stay && !a.JSON {
			fmt.Fprintln(a.Err, "\nthe fleet has stopped; with --stay it goes on serving its API and web UI")
		}
		return cmp.Or(err, stopped)
	}
}

// tellPage says where to look, as the last thing before a fleet is left to itself.
func (a *app) tellPage(fleet *devfleet.Fleet) {
	address, _, _ := strings.Cut(fleet.API(), ",")
	fmt.Fprintf(a.Err, "\nlook at it in a browser: %s/\nend it with Ctrl-C\n", address)
}

func (a *app) submitAndFollow(ctx context.Context, fleet *devfleet.Fleet, agent devfleet.AgentKind, what submission) error {
	client, err := fleet.Client()
	if err != nil {
		return err
	}
	origin := proto.OriginSimulated
	if agent == devfleet.AgentGPU {
		origin = proto.OriginMeasured
	}
	reply, err := client.Submit(ctx, api.Submission{Source: string(what.source), Set: what.set, Origin: origin})
	if err != nil {
		return a.Explain(err)
	}
	a.submitted(a.Err, reply)
	report, err := client.Sweep(ctx, reply.Matrix.ID)
	if err != nil {
		return a.Explain(err)
	}
	agents, err := client.Agents(ctx)
	if err != nil {
		return a.Explain(err)
	}
	waits := lists.Keep(coordinator.WaitsForAgents(report, agents.Agents), func(w proto.Wait) bool { return w.Reason == proto.WaitNoAgent })
	if unserved := lists.Map(waits, func(w proto.Wait) string { return w.Message }); len(unserved) > 0 {
		return fmt.Errorf("%s; this fleet's agents have a different GPU or driver, so the sweep would never end: change target.gpu and axes.driver, or set them to installed",
			strings.Join(unserved, "; "))
	}
	err = a.follow(ctx, client, reply.Matrix.ID, false)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("stopped before %s finished: %w; the fleet stops too (with --data-dir, running the same command again resumes the sweep)", reply.Matrix.ID, context.Cause(ctx))
	}
	return err
}
