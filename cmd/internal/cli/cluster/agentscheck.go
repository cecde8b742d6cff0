package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// checkedGPU is one GPU in the document of agents check.
type checkedGPU struct {
	ID     proto.AgentID `json:"id"`
	Host   string        `json:"host"`
	GPU    string        `json:"gpu"`
	Driver string        `json:"driver"`
	Origin proto.Origin  `json:"origin"`
	proto.GPUCheck
}

type checkOptions struct {
	all, wait bool
	timeout   time.Duration
}

func (a *app) agentsCheckCommand() *cobra.Command {
	var o checkOptions
	c := &cobra.Command{Use: "check HOST|ID...|--all",
		Short: "Run tested cells on each GPU, and compare it with the others",
		Long: `Check runs two tested cells on each GPU, in at most six runs. It compares the GPU's
usable memory, the memory in use before a job, the CUDA context and the boundaries with
those of the other GPUs of that model, driver and torch. What most of them show is
normal; amounts that are within 16 MiB agree, and boundaries must be equal.

The verdict is good, differs or unknown. A GPU that a majority contradicts is set aside:
it runs no cells, and the cells that it ran are measured again on the others. After a
repair, check it again; if the others have changed too, check them all. A rollout policy
checks new GPUs by itself, and any GPU that was checked once is checked again when its
software, memory or context changes.

Offline GPUs only break a tie against a GPU that is new to the fleet. A normal GPU stays
normal while it is offline, and one that is set aside stays so while its majority is
offline. Under a new driver, a verdict lasts until a normal GPU agrees.

The exit code is 3 unless every GPU is good, so scripts should pass --wait. Without it,
fleetctl agents list shows the verdicts later. A check gives up after a minute in which
the agent is offline or takes no work. The exit code is then 3, but the GPU keeps its
earlier verdict, and is checked as soon as its agent takes work.`,
		Example: "  fleetctl agents check gpu-07 --wait\n  fleetctl agents check --all --wait",
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, names []string) error {
			switch {
			case o.all == (len(names) > 0):
				return exitcode.Usagef("name the hosts or agents to check, or pass --all, but not both")
			case o.timeout <= 0:
				return exitcode.Usagef("--timeout must be positive, like 30m")
			}
			return a.checkGPUs(ctx, client, names, o)
		})}
	c.Flags().BoolVar(&o.all, "all", false, "check every GPU whose agent is online")
	c.Flags().BoolVar(&o.wait, "wait", false, "wait for the verdicts")
	c.Flags().DurationVar(&o.timeout, "timeout", 30*time.Minute, "how long --wait waits at most")
	return c
}

func (a *app) checkGPUs(ctx context.Context, client *api.Client, names []string, o checkOptions) error {
	known, err := a.listAgents(ctx, client.AllAgents)
	if err != nil {
		return err
	}
	gpus, err := a.selectForCheck(known, names)
	if err != nil {
		return err
	}
	var ids []proto.AgentID
	for i, g := range gpus {
		if g.State == proto.AgentOffline {
			gpus[i].Check = &proto.GPUCheck{Verdict: proto.GPUUnknown, Why: "Its agent is offline. If the card is gone for good, remove it with fleetctl agents forget."}
		} else {
			ids, gpus[i].Check = append(ids, g.ID), &proto.GPUCheck{Verdict: proto.GPUUnknown, Why: "Its check is running.", Running: true}
		}
	}
	if _, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.AgentIDs, error) { return client.CheckGPUs(ctx, ids) }); err != nil {
		return a.Explain(err)
	}
	if o.wait {
		fmt.Fprintf(a.Err, "checking %s\n", lists.Counted(len(ids), "GPU"))
		if err := a.awaitChecks(ctx, client, gpus, o.timeout); err != nil {
			return err
		}
	}
	return a.printVerdicts(gpus)
}

// selectForCheck returns the GPUs that the names mean, or all that are online. A host's offline GPUs are
// included if it has an online one, so that a card that has dropped out is not overlooked.
func (a *app) selectForCheck(known []proto.AgentInfo, names []string) (gpus []proto.AgentInfo, err error) {
	isOffline := func(g proto.AgentInfo) bool { return g.State == proto.AgentOffline }
	if len(names) == 0 {
		gpus = slices.DeleteFunc(slices.Clone(known), isOffline)
		if len(gpus) == 0 {
			return nil, exitcode.Usagef("no agent is online; start one with fleetctl agent --config FILE")
		}
		if n := len(known) - len(gpus); n > 0 {
			fmt.Fprintf(a.Err, "leaving out %s; fleetctl agents list --all has the last verdicts\n",
				lists.Counted(n, "offline GPU"))
		}
	}
	for _, name := range names {
		found, err := selectAgents(known, name, "known")
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(found, func(g proto.AgentInfo) bool { return !isOffline(g) }) {
			return nil, exitcode.Usagef("%q is offline, and was last seen %s ago: start its agent, and check again",
				name, cli.Roughly(time.Since(time.UnixMilli(found[0].SeenUnixMS))))
		}
		gpus = append(gpus, found...)
	}
	slices.SortFunc(gpus, func(a, b proto.AgentInfo) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.ID, b.ID)) })
	return slices.CompactFunc(gpus, func(a, b proto.AgentInfo) bool { return a.ID == b.ID }), nil
}

// awaitChecks updates the verdicts of the GPUs whose check was started, until all have ended or the time is up.
// The checks go on while the coordinators elect a leader, so a question that fails is asked again.
func (a *app) awaitChecks(ctx context.Context, client *api.Client, gpus []proto.AgentInfo, timeout time.Duration) error {
	started := map[proto.AgentID]*proto.AgentInfo{}
	for i, g := range gpus {
		if g.Check.Running {
			started[g.ID] = &gpus[i]
		}
	}
	deadline := time.Now().Add(timeout)
	for range cli.Poll(ctx, min(timeout, 500*time.Millisecond)) {
		known, err := a.listAgents(ctx, client.AllAgents)
		if errors.As(err, new(*exitcode.Error)) {
			return err
		}
		running := err != nil
		for _, g := range known {
			if gpu := started[g.ID]; gpu != nil {
				gpu.Check = new(checkOf(g))
				running = running || gpu.Check.Running
			}
		}
		if !running {
			return nil
		}
		if time.Now().After(deadline) {
			fmt.Fprintf(a.Err, "stopped waiting after %s; the checks go on, and fleetctl agents list shows how they end\n", timeout)
			return err
		}
	}
	return ctx.Err()
}

func (a *app) printVerdicts(gpus []proto.AgentInfo) (err error) {
	var doc []checkedGPU
	var notes []string
	counts, running, incomplete := map[proto.GPUVerdict]int{}, 0, false
	for _, g := range gpus {
		doc = append(doc, checkedGPU{g.ID, g.Host, g.Stack.GPU, g.Stack.Driver, g.Origin, *g.Check})
		counts[g.Check.Verdict]++
		incomplete = incomplete || g.Check.Incomplete
		switch {
		case g.Check.Running && g.Check.Verdict == proto.GPUUnknown:
			running++
		case g.Check.Verdict != proto.GPUGood || g.Check.Incomplete || len(gpus) == 1:
			notes = append(notes, explainVerdict(g))
		}
	}
	if running > 0 {
		notes = append(notes, fmt.Sprintf("still checking %s; fleetctl agents list shows the verdicts",
			lists.Counted(running, "GPU")))
	}
	err = a.Show(map[string]any{"gpus": doc}, func(w io.Writer) {
		t := cli.NewTable(w, "HOST", "AGENT", "GPU", "DRIVER", "RUNS", "VERDICT")
		for _, g := range doc {
			t.Row(g.Host, string(g.ID), g.GPU, g.Driver, strconv.Itoa(g.Runs), string(g.Verdict))
		}
		t.Flush()
		fmt.Fprintf(w, "\n%s: %d good, %d different, %d unknown\n", lists.Counted(len(gpus), "GPU"),
			counts[proto.GPUGood], counts[proto.GPUDiffers], counts[proto.GPUUnknown])
		cli.WriteEscapedNotes(w, notes)
	})
	if err == nil && (counts[proto.GPUGood] < len(gpus) || incomplete) {
		return exitcode.Silent(exitcode.Partial)
	}
	return err
}
