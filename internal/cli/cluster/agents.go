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

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// AgentsLimit bounds what a list of agents waits for. A coordinator gives up its
// queue after as long, and with several of them one after the other would.
const AgentsLimit = 10 * time.Second

func (a *app) agentsCommand() *cobra.Command {
	c := &cobra.Command{Use: "agents", Short: "Agents of the fleet"}
	a.ServerFlag(c)
	list := &cobra.Command{Use: "list", Short: "List the agents that are announced now", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := a.Client()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), AgentsLimit)
			defer cancel()
			answer, err := client.Agents(ctx)
			if errors.Is(err, context.DeadlineExceeded) {
				return cli.AgentsUnknown(err, AgentsLimit)
			}
			if err != nil {
				return a.Explain(err)
			}
			if err := cli.TellTroubles(ctx, a.Err, client); err != nil {
				return err
			}
			if a.JSON {
				return cli.WriteJSON(a.Out, answer)
			}
			if len(answer.Agents) == 0 {
				fmt.Fprintln(a.Out, "no agent is announced; start one with `fleetctl agent --config FILE`")
				return nil
			}
			return agentTable(a.Out, answer.Agents)
		}}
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
			resting = append(resting, fmt.Sprintf("%s on %s is %s: %s", g.ID, cmp.Or(g.Host, "an unknown host"), g.State, cmp.Or(g.Reason, "it does not say why")))
		}
	}
	var counts []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		counts = append(counts, fmt.Sprintf("%d %s", states[state], state))
	}
	fmt.Fprintf(w, "%s: %s\n", cli.Counted(len(agents), "agent"), strings.Join(counts, ", "))
	for _, text := range resting {
		if err := cli.WriteNote(w, "", text); err != nil {
			return err
		}
	}
	fmt.Fprintln(w)
	t := cli.NewTable(w, "AGENT", "ORIGIN", "GPU", "DRIVER", "TORCH", "MEMORY", "STATE", "SEEN", "TASK")
	for _, g := range agents {
		seen := ""
		if g.SeenUnixMS > 0 {
			seen = time.Since(time.UnixMilli(g.SeenUnixMS)).Round(time.Second).String()
		}
		task := string(g.Task)
		if len(task) > shortTask {
			task = task[:shortTask]
		}
		t.Row(string(g.ID), string(g.Origin), g.Stack.GPU, g.Stack.Driver, g.Stack.Torch, fmt.Sprintf("%.0f GiB", cli.InGiB(int64(g.Card.Total))), string(g.State), seen, task)
	}
	return t.Flush()
}

// shortTask is how much of a task's id a line has room for: as a prefix of what
// the logs say, it is enough to find it there.
const shortTask = 10
