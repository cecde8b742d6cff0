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

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// AgentsLimit bounds what a list of agents waits for. A coordinator gives up its
// queue after as long, and with several of them one after the other would.
const AgentsLimit = 10 * time.Second

func (a *app) agentsCommand() *cobra.Command {
	c := &cobra.Command{Use: "agents", Short: "List and drain the agents on GPU nodes"}
	a.ServerFlag(c)
	list := &cobra.Command{Use: "list [HOST]", Short: "List the online agents, by host", Args: cobra.MaximumNArgs(1),
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			ctx, cancel := context.WithTimeout(ctx, AgentsLimit)
			defer cancel()
			answer, err := client.Agents(ctx)
			if errors.Is(err, context.DeadlineExceeded) {
				return cli.AgentsUnknown(AgentsLimit)
			}
			if err != nil {
				return a.Explain(err)
			}
			if err := cli.TellTroubles(ctx, a.Err, client); err != nil {
				return err
			}
			if len(args) > 0 {
				if answer.Agents, err = selectAgents(answer.Agents, args[0]); err != nil {
					return err
				}
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, answer)
			}
			if len(answer.Agents) == 0 {
				fmt.Fprintln(a.Out, "no agent is online; start one with `fleetctl agent --config FILE`\nan agent that is starting is listed once it has loaded PyTorch")
				return nil
			}
			return agentTable(a.Out, answer.Agents)
		})}
	c.AddCommand(list, a.agentsDrainCommand())
	return c
}

// agentTable shows first how many do what, and which take no work and why.
func agentTable(w io.Writer, agents []proto.AgentInfo) error {
	states := map[proto.AgentState]int{}
	var resting []string
	for _, g := range agents {
		states[g.State]++
		if g.State != proto.AgentIdle && g.State != proto.AgentBusy {
			resting = append(resting, fmt.Sprintf("%s on %s is %s: %s", g.ID, cmp.Or(g.Host, "an unknown host"), g.State, cmp.Or(g.Reason, "no reason given")))
		}
	}
	var counts []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		counts = append(counts, fmt.Sprintf("%d %s", states[state], state))
	}
	fmt.Fprintf(w, "%s: %s\n", cli.Counted(len(agents), "agent"), strings.Join(counts, ", "))
	for _, g := range api.GroupAgents(agents) {
		if g.Driver != "" {
			resting = append(resting, fmt.Sprintf("driver %s on %s (%s): %s on %s", g.Driver, g.GPU, g.Origin, cli.Counted(len(g.Agents), "agent"), cli.Counted(g.Hosts, "host")))
		}
	}
	if err := cli.WriteNotes(w, "", "", resting); err != nil {
		return err
	}
	fmt.Fprintln(w)
	t := cli.NewTable(w, "AGENT", "HOST", "GPU", "DRIVER", "TORCH", "MEMORY", "STATE", "SEEN", "TASK")
	agents = slices.SortedStableFunc(slices.Values(agents), func(a, b proto.AgentInfo) int { return cmp.Compare(a.Host, b.Host) })
	for _, g := range agents {
		seen := ""
		if g.SeenUnixMS > 0 {
			seen = time.Since(time.UnixMilli(g.SeenUnixMS)).Round(time.Second).String()
		}
		task := fmt.Sprintf("%.*s", shortTask, g.Task)
		t.Row(string(g.ID), g.Host, g.Stack.GPU, g.Stack.Driver, g.Stack.Torch, fmt.Sprintf("%.0f GiB", cli.InGiB(int64(g.Card.Total))), string(g.State), seen, task)
	}
	return t.Flush()
}

// shortTask is how much of a task's id a line has room for: as a prefix of what
// the logs say, it is enough to find it there.
const shortTask = 10

// selectAgents returns the agent with that id, or all agents of that host. The host's
// domain may be left out where that is unambiguous.
func selectAgents(all []proto.AgentInfo, name string) ([]proto.AgentInfo, error) {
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
	return nil, exitcode.Usagef("no such agent or host is online: %q; fleetctl agents list shows them", name)
}
