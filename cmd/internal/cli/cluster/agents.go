package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// AgentsLimit bounds what a list of agents waits for. A coordinator gives up its
// queue after as long, and with several of them one after the other would.
const AgentsLimit = 10 * time.Second

func (a *app) agentsListCommand() *cobra.Command {
	var all bool
	c := &cobra.Command{Use: "list [HOST]", Short: "List the agents by host, with the verdict on each GPU", Args: cobra.MaximumNArgs(1),
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			list, which := client.Agents, "online"
			if all {
				list, which = client.AllAgents, "known"
			}
			answer, err := a.askForAgents(ctx, list)
			if err != nil {
				return err
			}
			agents := answer.Agents
			a.Warn(answer.Warning)
			a.TellTroubles(ctx, client)
			if len(args) > 0 {
				if agents, err = selectAgents(agents, args[0], which); err != nil {
					return err
				}
			}
			answer = api.AgentList{Agents: agents, Warning: answer.Warning}
			if len(agents) == 0 {
				return a.Print(answer, "no agent is %s; start one with `fleetctl agent --config FILE`\nan agent that is starting is listed once it has loaded PyTorch\n", which)
			}
			return a.Show(answer, func(w io.Writer) { agentTable(w, agents, len(args) > 0 || a.Verbose()) })
		})}
	c.Flags().BoolVar(&all, "all", false, "also list the GPUs that the fleet remembers, and whose agent is offline")
	return c
}

// listAgents is askForAgents for commands that must know which agents are online.
func (a *app) listAgents(ctx context.Context, list func(context.Context) (api.AgentList, error)) ([]proto.AgentInfo, error) {
	answer, err := a.askForAgents(ctx, list)
	if answer.Warning != "" {
		return nil, errors.New(answer.Warning + "; fleetctl cluster status says more")
	}
	return answer.Agents, err
}

// askForAgents asks for a list of agents, for at most AgentsLimit.
func (a *app) askForAgents(ctx context.Context, list func(context.Context) (api.AgentList, error)) (api.AgentList, error) {
	limited, cancel := context.WithTimeout(ctx, AgentsLimit)
	defer cancel()
	answer, err := list(limited)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return api.AgentList{}, cli.AgentsUnknown(AgentsLimit)
	}
	return answer, a.Explain(err)
}

// agentTable shows first how many do what, which take no work and why, and which differ.
// With everyVerdict, it explains the other verdicts too, and gives each agent's whole reason.
func agentTable(w io.Writer, agents []proto.AgentInfo, everyVerdict bool) {
	agents = slices.SortedStableFunc(slices.Values(agents), func(a, b proto.AgentInfo) int { return cmp.Compare(a.Host, b.Host) })
	states := map[string]int{}
	var notes []string
	summarized := map[proto.AgentID]bool{}
	if !everyVerdict {
		notes, summarized = summarizeCommonCauses(agents)
	}
	for _, g := range agents {
		states[describeState(g)]++
		check := checkOf(g)
		switch {
		case summarized[g.ID]:
		case g.Missing:
			notes = append(notes, nameOf(g)+" vanished without signing off")
		case g.State == proto.AgentIdle || g.State == proto.AgentBusy || g.State == proto.AgentOffline || g.State == proto.AgentUnknown:
		case statustext.OfAgent(g).IsService():
			notes = append(notes, fmt.Sprintf("%s takes no work: %s", nameOf(g), g.Reason))
		case !check.SetAside || g.State != proto.AgentWaiting:
			notes = append(notes, fmt.Sprintf("%s is %s: %s", nameOf(g), g.State, cmp.Or(g.Reason, "no reason given")))
		}
		if everyVerdict || check.Verdict == proto.GPUDiffers {
			notes = append(notes, explainVerdict(g))
		}
	}
	count := func(state string) string { return fmt.Sprintf("%d %s", states[state], state) }
	counts := lists.Map(slices.Sorted(maps.Keys(states)), count)
	fmt.Fprintf(w, "%s: %s\n", lists.Counted(len(agents), "agent"), strings.Join(counts, ", "))
	for _, g := range api.GroupAgents(agents) {
		if g.Driver != "" {
			notes = append(notes, fmt.Sprintf("driver %s on %s (%s): %s on %s", g.Driver, g.GPU, g.Origin,
				lists.Counted(len(g.Agents), "agent"), lists.Counted(g.Hosts, "host")))
		}
	}
	cli.WriteEscapedNotes(w, notes)
	fmt.Fprintln(w)
	t := cli.NewTable(w, "AGENT", "HOST", "GPU", "DRIVER", "TORCH", "MEMORY", "STATE", "VERDICT", "SEEN")
	for _, g := range agents {
		seen := ""
		if g.SeenUnixMS > 0 {
			seen = cli.Roughly(time.Since(time.UnixMilli(g.SeenUnixMS)))
		}
		t.Row(string(g.ID), g.Host, g.Stack.GPU, g.Stack.Driver, g.Stack.Torch, fmt.Sprintf("%.0f GiB", cli.InGiB(int64(g.Card.Total))),
			describeState(g), string(checkOf(g).Verdict), seen)
	}
	t.Flush()
}

// describeState is an agent's state, unless that would blame its GPU for a service that fails.
func describeState(g proto.AgentInfo) string {
	cause := statustext.OfAgent(g)
	switch {
	case g.State != proto.AgentQuarantined || !cause.IsService():
		return string(g.State)
	case cause.Kind == statustext.Store:
		return "cannot upload"
	}
	return "without NATS"
}

// summarizeCommonCauses returns one line for each cause that is no fault of the agents which it stops,
// and those agents.
func summarizeCommonCauses(agents []proto.AgentInfo) (notes []string, summarized map[proto.AgentID]bool) {
	const fewAgents = 3 // for so few, it is worth naming each job that uses a GPU
	summarized = map[proto.AgentID]bool{}
	for _, g := range statustext.GroupAgents(agents) {
		manyWait := g.Kind == statustext.OtherJobs && len(g.Agents) > fewAgents
		if !g.IsService() && !manyWait {
			continue
		}
		note := statustext.Explain(g.Summary(), g.Detail(), statustext.NoteLimit)
		notes = append(notes, note+"; --verbose lists each agent")
		for _, a := range g.Agents {
			summarized[a.ID] = true
		}
	}
	return notes, summarized
}

func nameOf(g proto.AgentInfo) string {
	return fmt.Sprintf("%s on %s", g.ID, cmp.Or(g.Host, "an unknown host"))
}

// checkOf returns a GPU's verdict, also before it is in the inventory.
func checkOf(g proto.AgentInfo) proto.GPUCheck {
	return *cmp.Or(g.Check, &proto.GPUCheck{Verdict: proto.GPUUnknown, Why: "It has not been checked."})
}

func explainVerdict(g proto.AgentInfo) string {
	check := checkOf(g)
	text := fmt.Sprintf("%s: %s. %s", nameOf(g), check.Verdict, check.Why)
	if check.SetAside {
		text += " It is set aside, so that its results stay out of the formulas. Once it is repaired, check it again."
	}
	return text
}

// selectAgents returns the agent with that id, or all agents of that host. The host's
// domain may be left out where that is unambiguous. which says what the list holds: online or known.
func selectAgents(all []proto.AgentInfo, name, which string) ([]proto.AgentInfo, error) {
	for _, matches := range []func(proto.AgentInfo) bool{
		func(g proto.AgentInfo) bool { return string(g.ID) == name },
		func(g proto.AgentInfo) bool { return g.Host != "" && strings.EqualFold(g.Host, name) },
		func(g proto.AgentInfo) bool {
			return strings.HasPrefix(strings.ToLower(g.Host), strings.ToLower(name)+".")
		},
	} {
		found := slices.DeleteFunc(slices.Clone(all), func(g proto.AgentInfo) bool { return !matches(g) })
		if i := slices.IndexFunc(found, func(g proto.AgentInfo) bool { return g.Host != found[0].Host }); i >= 0 {
			return nil, exitcode.Usagef("%q could be %q or %q: give the full host name", name, found[0].Host, found[i].Host)
		}
		if len(found) > 0 {
			return found, nil
		}
	}
	return nil, exitcode.Usagef("no such agent or host is %s: %q; fleetctl agents list --all shows them", which, name)
}
