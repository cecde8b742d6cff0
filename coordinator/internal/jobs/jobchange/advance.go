package jobchange

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// agentPatience is how long a spot check waits for an agent. Its tasks would otherwise lie in the queue for ever.
	agentPatience = 15 * time.Minute
	// crashesAtStart is after how many crashes a spot check ends if no run has passed.
	crashesAtStart = 3
	// maxWhyBytes bounds what a spot check quotes of a run.
	maxWhyBytes = 500
)

// Advance returns what follows from the runs of a running spot check so far: the cells to confirm and to record once
// more, and its end. takesWork reports whether a GPU's agent would run a task now.
func Advance(
	v registry.View, check *registry.SpotCheck, takesWork func(proto.AgentID) bool, now time.Time,
) (update registry.UpdateJobs) {
	job := v.Jobs.Known[check.Job]
	sweep := v.Sweeps[check.Sweep]
	isCancelled := sweep == nil || sweep.Cancelled
	if !isCancelled && !isStillInQuestion(job, check) {
		return end(v, check, registry.SpotCheckInterrupted, "the job has another version now", now)
	}
	found := compareCells(v, check)
	hosts := findHosts(v, check)
	isUnserved := !slices.ContainsFunc(hosts, takesWork) && now.Sub(found.lastRun) > agentPatience
	isSameVersion := found.waiting == 0 && found.failure == "" && found.difference == ""
	switch {
	case isCancelled:
		update = end(v, check, registry.SpotCheckCancelled, "", now)
	case found.difference != "" && job != nil:
		return renew(v, check, found.difference, now)
	case isSameVersion && found.higher != "":
		update = end(v, check, registry.SpotCheckMissed, found.higher, now)
	case isSameVersion:
		update = end(v, check, registry.SpotCheckSame, "", now)
	case len(hosts) == 0:
		update = end(v, check, registry.SpotCheckInterrupted, "its hosts have another copy now", now)
	case found.waiting == 0, found.passes == 0 && found.crashes >= crashesAtStart:
		update = end(v, check, registry.SpotCheckFailed, cmp.Or(found.failure, found.lastCrash, found.difference), now)
	case isUnserved:
		update = end(v, check, registry.SpotCheckInterrupted, "none of its agents took work", now)
	default:
		return registry.UpdateJobs{Rechecks: found.chooseRepeats(), Confirm: found.confirmations}
	}
	update.Confirm = found.confirmations
	return update
}

// isStillInQuestion reports whether a check's copy waits for a version, or still has the one that it is compared with.
func isStillInQuestion(job *registry.Job, check *registry.SpotCheck) bool {
	known := job.Copy(check.Copy)
	if known == nil {
		return check.Copy == ""
	}
	return known.Pending || known.Version == check.Workload.JobVersion()
}

// findHosts returns the GPUs, online or not, whose agents could run a check's cells.
func findHosts(v registry.View, check *registry.SpotCheck) (hosts []proto.AgentID) {
	for id, gpu := range v.Inventory.GPUs {
		if gpu.Origin != check.Origin || stackFor(check.Workload, gpu.Stack) != check.Stack {
			continue
		}
		has := v.JobOn(id, check.Workload)
		hasCopy := has.State.Copy == check.Copy || (check.Copy == "" && has.Status == registry.JobKnown)
		if hasCopy && has.Workload.JobID(check.Origin) == check.Job {
			hosts = append(hosts, id)
		}
	}
	return hosts
}

// findings sums up the cells of a spot check.
type findings struct {
	// waiting counts the cells that are not decided. Those of undecided have all the recordings that were asked for.
	waiting   int
	undecided []*registry.Record
	// isRepeating says that a cell is being recorded again, and varies that one was the same only by its variation.
	isRepeating, varies bool
	confirmations       []registry.Confirmation
	// difference describes the first cell that differs, and failure the first that was given up. higher describes one
	// that is of the same version, but took more in some run.
	difference, failure, higher string
	passes, crashes             int
	lastCrash                   string
	lastRun                     time.Time
}

func compareCells(v registry.View, check *registry.SpotCheck) findings {
	found := findings{lastRun: check.Started}
	records := listRecords(v, check)
	anyVaries := slices.ContainsFunc(records, func(r *registry.Record) bool { return differ(listSamples(r)) })
	for _, r := range records {
		found.countRuns(r)
		old := v.Records.Get(registry.Key{Origin: check.Origin, Cell: r.Recheck.Of})
		verdict, why := compareCell(r, old, rules{check.Reason, check.Margin, anyVaries})
		switch verdict {
		case same:
			found.addSame(v.Jobs.Known[check.Job], r, old)
		case different:
			found.difference = cmp.Or(found.difference, why)
		case failed:
			found.failure = cmp.Or(found.failure, why)
		case undecided:
			found.waiting++
			found.undecided = append(found.undecided, r)
		case awaited:
			found.waiting++
			found.isRepeating = found.isRepeating || r.Recheck.Recordings > 1
		}
	}
	return found
}

func (f *findings) countRuns(r *registry.Record) {
	f.passes += r.CountRuns(proto.VerdictPass, proto.VerdictFail, proto.VerdictConfirm)
	for _, run := range r.Runs {
		if run.AppliedTime.After(f.lastRun) {
			f.lastRun = run.AppliedTime
		}
		if verdict := run.Outcome.Verdict(); verdict == proto.VerdictRepeat || verdict == proto.VerdictGiveUp {
			f.crashes++
			f.lastCrash = quote(run)
		}
	}
}

func quote(run registry.Run) string { return cmp.Or(run.Why, string(run.Outcome)) }

// addSame notes that a cell's copy is of the old one's version. job and old may be nil.
func (f *findings) addSame(job *registry.Job, r, old *registry.Record) {
	f.varies = f.varies || r.Recheck.Recordings > 1
	if job == nil || old == nil {
		return
	}
	if old.Recording() != nil && FindExcess(r, old) > 0 {
		f.higher = r.Cell.String() + " took more than in any earlier run"
	}
	// A run that filled the card says which copy it was, too.
	ran := cmp.Or(findMaker(r).Copy, r.Runs[len(r.Runs)-1].Copy)
	confirmation := confirm(job, old, ran)
	if !slices.Equal(confirmation.Alike, old.Alike) {
		f.confirmations = append(f.confirmations, confirmation)
	}
}

// chooseRepeats asks for one more recording of undecided cells. Until the job is known to vary by itself, it takes one
// cell at a time, so that a change of all cells does not cost several runs for each.
func (f *findings) chooseRepeats() []registry.SetRecheck {
	cells := f.undecided
	if !f.varies && f.isRepeating {
		return nil
	}
	if !f.varies && len(cells) > 1 {
		cells = []*registry.Record{slices.MaxFunc(cells, func(a, b *registry.Record) int {
			return a.Recheck.Recordings - b.Recheck.Recordings
		})}
	}
	return lists.Map(cells, func(r *registry.Record) registry.SetRecheck {
		set := registry.SetRecheck{Key: r.Key, Recheck: *r.Recheck}
		set.Recheck.Recordings++
		return set
	})
}

// end returns the update that ends a spot check. A pending copy that is the same joins the old version.
func end(
	v registry.View, check *registry.SpotCheck, outcome registry.SpotCheckOutcome, why string, now time.Time,
) registry.UpdateJobs {
	update := registry.UpdateJobs{SpotChecks: []registry.SpotCheck{ended(check, outcome, why, now)}}
	if v.Jobs.Known[check.Job] == nil {
		return update
	}
	job := jobOf(v, check.Origin, check.Workload)
	isSameVersion := outcome == registry.SpotCheckSame || outcome == registry.SpotCheckMissed
	if known := job.Copy(check.Copy); known != nil && isSameVersion {
		known.Pending = false
		known.Version = check.Workload.JobVersion()
	}
	update.Put = []registry.Job{job} // its new revision tells the agents that the trial is over
	return update
}

func ended(check *registry.SpotCheck, outcome registry.SpotCheckOutcome, why string, now time.Time) registry.SpotCheck {
	over := *check
	over.Outcome = outcome
	over.Why = fmt.Sprintf("%.*s", maxWhyBytes, why)
	over.Ended = now
	return over
}

// renew gives a check's copy the version of its trial. If no file explains the difference, the other copies of the old
// version get it too. Those of other versions may share the cause, such as new weights, so they need a check again.
func renew(v registry.View, check *registry.SpotCheck, why string, now time.Time) registry.UpdateJobs {
	job := jobOf(v, check.Origin, check.Workload)
	isUnexplained := check.Reason != registry.SpotCheckForCopy
	for i, known := range job.Copies {
		hadTheVersion := known.Version == check.Workload.JobVersion()
		switch {
		case known.ID == check.Copy, isUnexplained && hadTheVersion:
			job.Copies[i].Pending = false
			job.Copies[i].Version = check.Trial
		case isUnexplained && !known.Pending:
			job.Copies[i].Pending = true
			job.Copies[i].Version = unusedVersion(v, known.ID)
		}
	}
	return registry.UpdateJobs{Put: []registry.Job{job}, SpotChecks: endTrial(v, check.Trial, why, now)}
}

// endTrial ends the checks whose trial has become a version, on all stacks.
func endTrial(v registry.View, trial, why string, now time.Time) []registry.SpotCheck {
	running := v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool { return c.IsRunning() && c.Trial == trial })
	return lists.Map(running, func(check *registry.SpotCheck) registry.SpotCheck {
		return ended(check, registry.SpotCheckNewVersion, why, now)
	})
}

// Adopt returns the update that gives an agent's copy a version of its own without a comparison. The sweep of that
// version takes over what a running spot check has recorded.
func Adopt(v registry.View, origin proto.Origin, has registry.InstalledJob, now time.Time) registry.UpdateJobs {
	job := withCopy(v, origin, has, now)
	adopted := job.Copy(has.State.Copy)
	trial := findTrial(v, job.ID, adopted.ID)
	if !adopted.Pending {
		adopted.Version = unusedVersion(v, adopted.ID)
	}
	adopted.Version = cmp.Or(trial, adopted.Version)
	adopted.Pending = false
	checks := endTrial(v, trial, "its matrix was submitted", now)
	return registry.UpdateJobs{Put: []registry.Job{job}, SpotChecks: checks}
}

// unusedVersion returns a version for a copy that no result has.
func unusedVersion(v registry.View, id proto.CopyID) string {
	return string(proto.NewCopyID(fmt.Appendf(nil, "%s %d", id, v.AppliedIndex)))
}
