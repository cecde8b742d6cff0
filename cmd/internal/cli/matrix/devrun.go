package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/devfleet"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// submission is what a fleet on this machine is started for.
type submission struct {
	source   []byte // of a matrix; nil for none
	set      []string
	workload string
	python   string // the agents' interpreter
	stay     bool   // once it is settled
}

// runDev runs the fleet, and a matrix on it if there is one.
func (a *app) runDev(ctx context.Context, cfg devfleet.Config, what submission) error {
	var err error
	cfg.Binary, err = os.Executable()
	if err != nil {
		return fmt.Errorf("find the fleetctl executable: %w", err)
	}
	cfg.Starting = func(line string) { fmt.Fprintln(a.Err, "still starting:", line) }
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
		a.tellPage(fleet, cfg)
		return <-ended
	}
	a.fleetStops = !what.stay
	followed := make(chan error, 1)
	go func() { followed <- a.submitAndFollow(ctx, fleet, cfg.Agent, what) }()
	select {
	case err := <-ended: // the fleet broke under the sweep; its error says why
		cancel()
		return cmp.Or(err, <-followed)
	case err := <-followed:
		hasResults := ctx.Err() == nil && hasSettled(err)
		if hasResults && what.stay {
			a.tellPage(fleet, cfg)
			return errors.Join(<-ended, err)
		}
		cancel()
		stopped := <-ended
		if hasResults && stopped == nil && !a.JSON {
			fmt.Fprintln(a.Err, describeStop(cfg.DataDir))
		}
		return errors.Join(err, stopped) // the second may say where files of the user's are
	}
}

// hasSettled reports whether following a sweep ended with its results, even if some cells failed.
func hasSettled(err error) bool {
	coded, isCoded := errors.AsType[*exitcode.Error](err)
	return err == nil || (isCoded && coded.Code == exitcode.Partial)
}

// describeStop says what has become of a stopped fleet's results.
func describeStop(dataDir string) string {
	if dataDir == "" {
		return "The fleet has stopped and deleted its data. --data-dir keeps it, and --stay serves the API and web UI."
	}
	return fmt.Sprintf("The fleet has stopped. Its results are in %s; to serve them, repeat the command with --stay.",
		cli.OneLine(dataDir))
}

// tellPage says where to look, as the last thing before a fleet is left to itself.
func (a *app) tellPage(fleet *devfleet.Fleet, cfg devfleet.Config) {
	address, _, _ := strings.Cut(fleet.API(), ",")
	pull := []string{"fleetctl", "coefficients", "get"}
	if address != "http://"+cli.Home {
		pull = append(pull, "--server", address)
	}
	if cfg.Secure {
		pull = append(pull, "--token-file", fleet.TokenFile(), "--ca", fleet.CAFile())
	}
	fmt.Fprintf(a.Err, "look at it in a browser: %s/\n", address)
	fmt.Fprintf(a.Err, "or pull its formulas in another terminal: %s\n", jobspec.QuoteCommand(pull...))
	if cfg.Agent != devfleet.AgentSim {
		fmt.Fprintf(a.Err, "to add a job while it runs, put it under commands in %s\n", cli.OneLine(fleet.ConfigFile()))
	}
	fmt.Fprintln(a.Err, "end it with Ctrl-C")
}

func (a *app) submitAndFollow(
	ctx context.Context, fleet *devfleet.Fleet, agent devfleet.AgentKind, what submission,
) error {
	client, err := fleet.Client()
	if err != nil {
		return err
	}
	agents, err := client.Agents(ctx)
	if err != nil {
		return a.Explain(err)
	}
	if agent != devfleet.AgentSim && lacksTransformers(agents.Agents, what.workload) {
		return fmt.Errorf("%s cannot import transformers, which %s needs: install it there, "+
			"or name another interpreter with --python", what.python, what.workload)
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
	unserved := lists.Keep(outage.WaitsForAgents(report, agents.Agents), func(w proto.Wait) bool {
		return w.Reason == proto.WaitNoAgent
	})
	if len(unserved) > 0 {
		messages := lists.Map(unserved, func(w proto.Wait) string { return w.Message })
		return fmt.Errorf("%s; this fleet's agents have a different GPU or driver, so the sweep would never end: "+
			"change target.gpu and axes.driver, or set them to installed", strings.Join(messages, "; "))
	}
	err = a.follow(ctx, client, reply.Matrix.ID, false)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("stopped before %s finished: %w; the fleet stops too (with --data-dir, running the same "+
			"command again resumes the sweep)", reply.Matrix.ID, context.Cause(ctx))
	}
	return err
}

// lacksTransformers reports whether a workload is built in, and an agent could not load its model.
func lacksTransformers(agents []proto.AgentInfo, workload string) bool {
	isBuiltIn := workloads.Defaults(workload) != nil
	return isBuiltIn && slices.ContainsFunc(agents, func(a proto.AgentInfo) bool { return a.Stack.Transformers == "" })
}
