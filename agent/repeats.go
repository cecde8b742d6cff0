package agent

import (
	"cmp"
	"context"

	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// observeWithRepeats runs a task, and as many recordings after it as it takes to tell whether the job is changed by
// its own output. Of the task's runs that have passed, it returns the one with the most tensors.
func (a *Agent) observeWithRepeats(
	ctx context.Context, task proto.Task, on probe.Description, copyID proto.CopyID,
) (probe.Observation, error) {
	seen, err := a.observe(ctx, task, on)
	if err != nil || !task.Cell.Workload.IsUsersOwn() {
		return seen, err
	}
	run, _ := a.describeRun(task, on, seen)
	highest := run.Peak
	trial := a.leftovers.Begin(task, copyID, run)
	for trial.NeedsRun() {
		a.log.Info("repeating a recording that has left files", "task", task.ID, "cell", trial.Task.CellID)
		again, err := a.observe(ctx, trial.Task, on)
		later, verdict := a.describeRun(trial.Task, on, again)
		if err != nil || verdict == proto.VerdictElsewhere { // the task comes again, and the trial goes on then
			return again, err
		}
		trial.Add(later)
		isHigher := later.HasPassed && later.Peak > highest
		if isHigher && trial.Task.ID == task.ID {
			seen = again
			highest = later.Peak
		}
	}
	seen.Evidence.Habits.Leftovers = a.leftovers.End(task, run)
	if names := seen.Evidence.Habits.Leftovers; len(names) > 0 && trial != nil {
		a.log.Warn("a job is changed by its own output", "workload", task.Cell.Workload.Name, "files", names)
	}
	return seen, nil
}

func (a *Agent) describeRun(
	task proto.Task, on probe.Description, seen probe.Observation,
) (leftover.Run, proto.Verdict) {
	verdict := a.result(task, on, seen).Outcome.Verdict()
	return leftover.Run{
		Files:       seen.Files,
		HasPassed:   verdict == proto.VerdictPass,
		Allocations: digestAllocations(seen.Events),
		Events:      len(seen.Events),
		Peak:        *cmp.Or(seen.Evidence.Meters.PeakAllocated, new(proto.Bytes)),
	}, verdict
}
