package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The run of a reported size goes to the host that reported, since that may have other weights or data than the rest.
const (
	// hostPatience is how long such a run waits for that host's agent, before any other may make it.
	hostPatience = 10 * time.Minute
	// cellsOnHost is how many cells of the spot check after a miss go there too. One GPU would take too long for all.
	cellsOnHost = 4
)

// sendToHosts tells agents of the tasks that are meant for them, and returns the others, which go through the queue.
// Each audit finds the former missing there, and so repeats the order for as long as it holds.
func (t *Term) sendToHosts(ctx context.Context, tasks []proto.Task) (others []proto.Task) {
	view := t.Registry.View()
	for _, task := range tasks {
		agent := t.findHostAgent(view, task)
		if agent == "" {
			others = append(others, task)
			continue
		}
		t.windows.follow(view)
		task = t.windows.leftovers.addTo(task)[0]
		order := proto.Control{Runs: []proto.DirectRun{{Task: task, Agents: []proto.AgentID{agent}}}}
		if err := t.Queue.Tell(ctx, task.Pool(), order); err != nil {
			others = append(others, task)
		}
	}
	return others
}

// findHostAgent returns the agent that should run a task, or "" if any may.
func (t *Term) findHostAgent(v registry.View, task proto.Task) proto.AgentID {
	record := v.Records.Get(registry.Key{Origin: task.Origin, Cell: task.CellID})
	id := findWantedAgent(v, record)
	if id == "" || t.agents.Load().byPool[task.Pool()] < 2 {
		return ""
	}
	at := slices.IndexFunc(t.Online(), func(a proto.AgentInfo) bool { return a.ID == id })
	if at < 0 {
		return ""
	}
	a := t.Online()[at]
	canRun := a.Stack.Pool(a.Origin) == task.Pool() && task.Cell.RunsOn(a.Stack)
	isRecent := slices.ContainsFunc(record.Open, func(open registry.OpenTask) bool {
		return open.Task.ID == task.ID && t.Now().Sub(open.Issued) < hostPatience
	})
	mayStillStart := canRun && isRecent && statustext.TakesWork(a)
	if a.Task == task.ID || mayStillStart {
		return id
	}
	return ""
}

// findWantedAgent returns the agent that a cell's last sweep names, unless a run for that sweep was disturbed.
func findWantedAgent(v registry.View, record *registry.Record) proto.AgentID {
	if record == nil || len(record.Sweeps) == 0 {
		return ""
	}
	sweep := v.Sweeps[record.Sweeps[len(record.Sweeps)-1]]
	isFirstOfSpotCheck := record.Recheck != nil && record.Recheck.Rank < cellsOnHost
	if !sweep.IsForReport() && !isFirstOfSpotCheck {
		return ""
	}
	wasDisturbed := slices.ContainsFunc(record.Runs, func(run registry.Run) bool {
		return run.Index > sweep.Index && run.Outcome.Verdict() == proto.VerdictElsewhere
	})
	if wasDisturbed {
		return ""
	}
	return sweep.Rollout.Trigger.Agent
}
