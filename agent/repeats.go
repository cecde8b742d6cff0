package agent

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// observeWithRepeats runs a task, and as many recordings after it as it takes to tell whether the job is changed by
// its own output. Of the task's runs that have passed, it returns the one with the most tensors, and the cost of all.
func (a *Agent) observeWithRepeats(
	ctx context.Context, task proto.Task, on probe.Description, copyID proto.CopyID,
) (probe.Observation, error) {
	seen, err := a.observe(ctx, task, on)
	if err != nil || !task.Cell.Workload.IsUsersOwn() {
		return seen, err
	}
	run, _ := a.describeRun(task, on, seen)
	highest := run.Peak
	first := seen
	spent := costOf(first)
	trial := a.leftovers.Begin(task, copyID, run)
	isEdited := wasEditedUnder(first)
	made := first.Repeat
	for !isEdited && trial.NeedsRun() {
		var again probe.Observation
		if made != nil && trial.Task.ID == task.ID {
			again = *made
		} else {
			a.log.Info("repeating a recording that has left files", "task", task.ID, "cell", trial.Task.CellID)
			again, err = a.observe(ctx, trial.Task, on)
			spent = spent.plus(costOf(again))
		}
		made = nil
		later, verdict := a.describeRun(trial.Task, on, again)
		if err != nil || verdict == proto.VerdictElsewhere { // the task comes again, and the trial goes on then
			return spent.chargeTo(again), err
		}
		isEdited = wasEditedUnder(again) || haveOtherVersions(first, again)
		trial.Add(later)
		isHigher := later.HasPassed && later.Peak > highest
		if isHigher && !isEdited && trial.Task.ID == task.ID {
			seen = again
			highest = later.Peak
		}
	}
	if isEdited {
		a.leftovers.Abandon(task)
	}
	seen.Evidence.Fork = first.Evidence.Fork
	habits := &seen.Evidence.Habits
	culprits, removed := a.leftovers.End(task, run)
	*habits = habits.WithFilesOf(proto.Habits{Leftovers: culprits, Removed: removed})
	if habits.ChangesNextRun() && trial != nil {
		a.log.Warn("a job is changed by its own output", "workload", task.Cell.Workload.Name,
			"files", habits.Leftovers, "removed", habits.Removed)
	}
	return spent.chargeTo(seen), nil
}

// cost is what some runs have taken together.
type cost struct {
	runs    int
	seconds float64
}

func costOf(seen probe.Observation) cost {
	return cost{seen.Evidence.CountRuns(), seen.Evidence.Seconds}
}

func (c cost) plus(other cost) cost { return cost{c.runs + other.runs, c.seconds + other.seconds} }

// chargeTo returns an observation with this cost in place of its own.
func (c cost) chargeTo(seen probe.Observation) probe.Observation {
	seen.Evidence.Runs = c.runs
	seen.Evidence.Seconds = c.seconds
	return seen
}

// wasEditedUnder reports whether somebody else has changed a part of the job after the run had read it.
func wasEditedUnder(seen probe.Observation) bool {
	return slices.ContainsFunc(seen.Touched, func(part proto.Part) bool {
		kind, name := part.Split()
		hasRead := kind != proto.PartFile || seen.Files.Found[name]
		return hasRead && isInput(seen, part)
	})
}

// haveOtherVersions reports whether two runs have found different contents in a part that neither has written.
func haveOtherVersions(a, b probe.Observation) bool {
	if a.Evidence.Manifest == nil {
		return false
	}
	for part, value := range a.Evidence.Manifest.Parts {
		if isInput(a, part) && isInput(b, part) && b.Evidence.Manifest.Parts[part] != value {
			return true
		}
	}
	return false
}

// isInput reports whether a run has used code, a package or a file of settings without writing it. Links and folders
// do not count, since the job's own output may change those.
func isInput(seen probe.Observation, part proto.Part) bool {
	if seen.Evidence.Manifest == nil || slices.Contains(seen.Written, part) {
		return false
	}
	kind, name := part.Split()
	isModules := kind == proto.PartFiles && strings.HasSuffix(name, ".py")
	isFileOrPackage := slices.Contains([]proto.PartKind{proto.PartFile, proto.PartPackage, proto.PartInstall}, kind)
	value := seen.Evidence.Manifest.Parts[part]
	exists := value != "" && value != proto.PartMissing
	return exists && (isModules || isFileOrPackage)
}

func (a *Agent) describeRun(
	task proto.Task, on probe.Description, seen probe.Observation,
) (leftover.Run, proto.Verdict) {
	verdict := a.result(task, on, seen).Outcome.Verdict()
	return leftover.Run{
		Files:       seen.Files,
		HasPassed:   verdict == proto.VerdictPass,
		Allocations: seen.DigestAllocations(),
		Events:      len(seen.Events),
		Peak:        *cmp.Or(seen.Evidence.Meters.PeakAllocated, new(proto.Bytes)),
	}, verdict
}
