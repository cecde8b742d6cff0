package jobstatus

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A miss is a reported size that needed more than the fleet had answered. All that follows from it is read off its
// sweep, so it depends neither on the reports nor on a daily limit.

// FindEnd returns what came of a reported size's sweep, and false while that is not known.
func FindEnd(v registry.View, sweep *registry.Sweep) (registry.ReportedSize, bool) {
	size := *sweep.Reported
	record := v.ReportedRecord(sweep)
	size.Ended = v.AppliedIndex
	size.Missed = size.Limit > 0 && needsMoreThan(record, size.Limit)
	if !size.Missed {
		size.Answers = nil
	}
	return size, sweep.Cancelled || hasFinished(v, record)
}

// needsMoreThan reports whether a cell's runs show that a cap is too low. The test runs of a noisy job may have found a
// boundary below the tensors of its recording, so a later recording can hold more than that boundary and its excess.
func needsMoreThan(record *registry.Record, limit proto.Bytes) bool {
	return max(record.AllocatorNeed(), facts.Read(record).MostTensors()) > limit
}

// FindFollowUp returns zero unless a sweep is that of a reported size.
func FindFollowUp(v registry.View, sweep *registry.Sweep) (f apitypes.FollowUp) {
	if !sweep.IsForReport() || sweep.Cancelled {
		return f
	}
	f.IsPending = sweep.Reported.Ended == 0 || (sweep.Reported.Missed && !sweep.Reported.Compared)
	workload := v.ReportedRecord(sweep).Cell.Workload.Name
	for _, s := range v.Sweeps {
		isOfFleet := s.CatchUp != nil || (rollout.Trigger(s) != nil && !s.IsSpotCheck())
		isLater := s.Index > sweep.Index && s.Origin == sweep.Origin
		if isOfFleet && isLater && v.RecordOf(s, s.Cells[0]).Cell.Workload.Name == workload {
			f.Sweeps = append(f.Sweeps, s.ID)
		}
	}
	byAge := func(a, b proto.MatrixID) int { return cmp.Compare(v.Sweeps[a].Index, v.Sweeps[b].Index) }
	slices.SortFunc(f.Sweeps, byAge)
	return f
}

// IsCatchUpDue reports whether an operator has had a size measured that no policy covers, and it has just become known
// what else of its job is out of date. The operator's request is for that too.
func IsCatchUpDue(v registry.View, sweep *registry.Sweep, statuses []Status) bool {
	isOfOperator := !sweep.Reported.Automatic && sweep.Reported.Limit > 0 && sweep.Rollout.Trigger.Of == ""
	if !isOfOperator || sweep.Cancelled || sweep.HasTrigger(registry.TriggerQuestion) {
		return false
	}
	if sweep.Reported.Ended == 0 {
		size, hasEnded := FindEnd(v, sweep)
		return hasEnded && !size.Missed
	}
	return !sweep.Reported.Compared && !IsBusy(statuses, sweep.Origin, v.ReportedRecord(sweep).Cell)
}

// findUncheckedMiss returns the last miss of a deployment's version, unless a spot check has told since whether the
// whole job has changed. It returns nil too if the agents do not say which files they run, and so cannot be checked.
func findUncheckedMiss(v registry.View, d jobchange.Deployment, misses []*registry.Sweep) (last *registry.Sweep) {
	for _, miss := range misses {
		r := v.ReportedRecord(miss)
		if isOfJob(r, d) && r.Cell.Driver == d.Stack.Driver && r.Cell.Workload.Equal(d.Workload) {
			last = miss
		}
	}
	if last == nil || d.Status != registry.JobKnown {
		return nil
	}
	isChecked := slices.ContainsFunc(d.ListChecks(v), func(check *registry.SpotCheck) bool {
		wasCutShort := check.Outcome == registry.SpotCheckFailed || check.Outcome == registry.SpotCheckInterrupted
		follows := check.Reason == registry.SpotCheckForReport && check.Index >= last.Reported.Ended
		return follows && check.Workload.Equal(d.Workload) && !wasCutShort
	})
	if isChecked {
		return nil
	}
	return last
}

// isOfJob reports whether a record is of a deployment's job and GPU model, in any version and under any driver.
func isOfJob(r *registry.Record, d jobchange.Deployment) bool {
	isOnModel := r.Key.Origin == d.Origin && r.Cell.GPU == d.Stack.GPU
	return isOnModel && r.Cell.Workload.WithoutVersion().Equal(d.Workload.WithoutVersion())
}

// FindLeftBehind returns a reported size that a new version of its job, or a new driver or torch, should have too. No
// matrix has that size, so its miss would otherwise come back, and a spot check's run of it would be lost.
func FindLeftBehind(f Fleet, statuses []Status) (ReportedSize, bool) {
	v := f.Survey.View()
	hasTrials := len(v.Jobs.ListSpotChecks(func(c *registry.SpotCheck) bool {
		return c.Outcome == registry.SpotCheckNewVersion && v.Sweeps[c.Sweep] != nil
	})) > 0
	for _, sweep := range v.ListReportSweeps() {
		if !sweep.Reported.Missed && !hasTrials {
			continue
		}
		for _, s := range statuses {
			if size, isLacking := findLacking(v, sweep, s); isLacking && f.hasAgentFor(s.Deployment) {
				return size, true
			}
		}
	}
	return ReportedSize{}, false
}

// findLacking returns a sweep's reported size as a deployment would run it, and whether it should.
func findLacking(v registry.View, sweep *registry.Sweep, s Status) (ReportedSize, bool) {
	old := v.ReportedRecord(sweep)
	isSameSize := func(r *registry.Record) bool {
		isSameSettings := proto.EnvString(r.Cell.Env) == proto.EnvString(old.Cell.Env)
		hasSize := r.Cell.SeqLen == old.Cell.SeqLen && r.Cell.Batch == old.Cell.Batch
		return hasSize && r.Cell.ChunkSize == old.Cell.ChunkSize && isSameSettings
	}
	isSwept := isOfJob(old, s.Deployment) && len(s.Own) > 0 && s.Status != registry.JobChanged
	if !isSwept || !v.IsOnlyReported(old) || slices.ContainsFunc(s.Own, isSameSize) {
		return ReportedSize{}, false
	}
	size := ReportedSize{Origin: s.Origin, Cell: old.Cell}
	size.Cell.Workload = s.Workload
	size.Cell.Driver = s.Stack.Driver
	size.Cell.Torch = s.Own[0].Cell.Torch
	size.Cell.CUDA = s.Own[0].Cell.CUDA
	if s.Policy != nil {
		size.Policy = s.Policy.Sweep.ID
	}
	twin := v.Records.Get(size.key())
	isUnasked := twin == nil || twin.Recheck != nil || twin.IsAbandoned()
	hasRun := twin != nil && twin.Recheck != nil && len(twin.Runs) > 0
	mayMissAgain := isUnasked && sweep.Reported.Missed && s.Policy != nil
	return size, hasRun || mayMissAgain
}
