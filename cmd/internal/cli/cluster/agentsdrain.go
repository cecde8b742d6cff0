package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// drainedDocument is what agents drain prints.
type drainedDocument struct {
	Agent proto.AgentID `json:"agent"`
	Task  proto.TaskID  `json:"task,omitempty"` // what it ran when it was told
	// Restarted says that another process took its place.
	Restarted bool    `json:"restarted"`
	Seconds   float64 `json:"seconds"`
}

func (a *app) agentsDrainCommand() *cobra.Command {
	var within time.Duration
	c := &cobra.Command{Use: "drain AGENT|HOST", Short: "Let an agent, or all agents of a host, finish their runs and exit", Args: cobra.ExactArgs(1),
		Long: `Drain tells an agent, or every agent of a host, to take no more work. A run that does
not finish in time (--within) is stopped, and its task goes to another agent. The
command returns when the agent has exited. The agent exits with code 0, so configure
its service to restart only on failure.`,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, args []string) error {
			if within < time.Second || within > 24*time.Hour {
				return exitcode.Usagef("--within %s is not between 1s and 24h", within)
			}
			return a.drainAll(ctx, client, args[0], within)
		})}
	c.Flags().DurationVar(&within, "within", 10*time.Minute, "how long to wait for the current run before stopping it")
	return c
}

// drainAll drains the agents that a name selects, all at once.
func (a *app) drainAll(ctx context.Context, client *api.Client, name string, within time.Duration) error {
	list, err := cli.UntilLeader(ctx, client.Agents)
	if err != nil {
		return a.Explain(err)
	}
	agents, err := selectAgents(list.Agents, name, "online")
	if err != nil {
		return err
	}
	began, docs, errs := time.Now(), make([]drainedDocument, len(agents)), make([]error, len(agents))
	var wg sync.WaitGroup
	for i, agent := range agents {
		if docs[i].Agent = agent.ID; agent.Task != "" {
			fmt.Fprintf(a.Err, "agent %s is running task %s\n", agent.ID, agent.Task)
		}
		wg.Go(func() {
			errs[i] = a.drain(ctx, client, &docs[i], within)
			docs[i].Seconds = time.Since(began).Seconds()
		})
	}
	wg.Wait()
	switch err := errors.Join(errs...); {
	case err != nil:
		return err
	case a.JSON && string(agents[0].ID) == name:
		return cli.WriteJSON(a.Out, docs[0])
	case a.JSON:
		return cli.WriteJSON(a.Out, map[string]any{"host": agents[0].Host, "agents": docs})
	}
	for _, doc := range docs {
		fmt.Fprintf(a.Out, "agent %s is gone after %s\n", doc.Agent, time.Duration(doc.Seconds)*time.Second)
		if doc.Restarted {
			fmt.Fprintln(a.Err, "the agent was restarted at once; configure its service to restart on failure only")
		}
	}
	return nil
}

// drainGrace is how long an agent may take to go once its time is up.
const drainGrace = 30 * time.Second

// drain tells the agent until it says that it drains, then waits until it is
// gone, and notes in doc what it ran when it was told first.
func (a *app) drain(ctx context.Context, client *api.Client, doc *drainedDocument, within time.Duration) error {
	told, err := cli.UntilLeader(ctx, func(ctx context.Context) (api.Drained, error) {
		return client.Drain(ctx, doc.Agent, api.Drain{WithinSeconds: int(within.Seconds())})
	})
	if err != nil {
		return a.Explain(err)
	}
	first := told.Agent
	doc.Task = first.Task
	until := time.Now().Add(within + drainGrace)
	for range cli.Poll(ctx, time.Second) {
		list, err := client.Agents(ctx)
		if err != nil {
			return a.Explain(err)
		}
		at := slices.IndexFunc(list.Agents, func(g proto.AgentInfo) bool { return g.ID == doc.Agent })
		if at < 0 {
			return nil
		}
		switch now := list.Agents[at]; {
		case now.Host != first.Host || now.PID != first.PID:
			doc.Restarted = true
			return nil
		case time.Now().After(until):
			return fmt.Errorf("agent %s is still online after %s: stop its process with SIGTERM", doc.Agent, within+drainGrace)
		case now.State != proto.AgentDraining:
			// It did not hear it: its queue may have been away. The rest of the time counts.
			left := max(int(time.Until(until.Add(-drainGrace)).Seconds()), 1)
			_, err := client.Drain(ctx, doc.Agent, api.Drain{WithinSeconds: left})
			if cli.HasCode(err, api.CodeNotFound) {
				return nil // it has gone meanwhile
			}
			if err != nil {
				return a.Explain(err)
			}
		}
	}
	return ctx.Err()
}
