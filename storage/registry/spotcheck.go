package registry

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// SpotCheck finds out whether the results of one version of a job hold for one copy of it, on one stack. Its sweep
// records the cells again under a job version of its own, and is removed when the check has ended.
type SpotCheck struct {
	Sweep  proto.MatrixID  `json:"sweep"`
	Reason SpotCheckReason `json:"reason"`
	Origin proto.Origin    `json:"origin"`
	// Workload is the version whose results are in question, and Job its id.
	Workload proto.Workload `json:"workload"`
	Job      proto.JobID    `json:"job"`
	// Stack has the GPU model, the driver, and the agents' torch if the job uses that.
	Stack proto.Stack `json:"stack"`
	// Copy is empty if no run of the job had said yet which files it uses.
	Copy proto.CopyID `json:"copy,omitempty"`
	// Trial is the job version of the sweep's cells. It becomes the copy's if the allocations differ.
	Trial string `json:"trial"`
	Cells int    `json:"cells"`
	// Reported is the cell of the suspicion that it was for. Only release 0.9.0 set it.
	Reported proto.CellID `json:"reported,omitempty"`
	// Margin is by how much the memory outside the allocator may grow.
	Margin proto.Bytes `json:"margin_bytes"`
	// Failures counts the checks of this copy that have failed in a row before this one.
	Failures int `json:"failures,omitempty"`
	// Index is the raft index of the view from which it was started.
	Index   uint64    `json:"index"`
	Started time.Time `json:"started"`
	// Ended and Outcome are zero while it runs. Why says which cell differed, or quotes the run that failed.
	// A check that follows a failed one has its Why until it ends.
	Ended   time.Time        `json:"ended,omitzero"`
	Outcome SpotCheckOutcome `json:"outcome,omitempty"`
	Why     string           `json:"why,omitempty"`
}

// SpotCheckReason says why a spot check was started.
type SpotCheckReason string

const (
	// SpotCheckForCopy is for cells that have not run with the hosts' copy.
	SpotCheckForCopy SpotCheckReason = "copy"
	// SpotCheckForDigests is for results that do not say which files they come from.
	SpotCheckForDigests SpotCheckReason = "digests"
	// SpotCheckForInterval is for a policy's rollout.spot_check.
	SpotCheckForInterval SpotCheckReason = "interval"
	// SpotCheckForReport follows a miss at a reported size.
	SpotCheckForReport SpotCheckReason = "report"
)

// SpotCheckOutcome says how a spot check ended.
type SpotCheckOutcome string

const (
	// SpotCheckSame means that the results hold for the copy.
	SpotCheckSame SpotCheckOutcome = "same"
	// SpotCheckNewVersion means that the allocations differ, or that somebody had the copy measured anew.
	SpotCheckNewVersion SpotCheckOutcome = "new_version"
	// SpotCheckMissed means that the version is the same, but that a recording took more than any before it.
	SpotCheckMissed SpotCheckOutcome = "missed"
	// SpotCheckFailed means that some cells crashed, and that the others were the same.
	SpotCheckFailed SpotCheckOutcome = "failed"
	// SpotCheckCancelled means that an operator cancelled its sweep.
	SpotCheckCancelled SpotCheckOutcome = "cancelled"
	// SpotCheckInterrupted means that its hosts got another copy, or that none of their agents took work.
	SpotCheckInterrupted SpotCheckOutcome = "interrupted"
)

// IsRunning reports whether the check has yet to end. It may be nil.
func (c *SpotCheck) IsRunning() bool { return c != nil && c.Outcome == "" }

// Pool returns the queue of its tasks.
func (c *SpotCheck) Pool() proto.Pool { return c.Stack.Pool(c.Origin) }

// IsFor reports whether the check is about a copy. One that names none is about the job's first.
func (c *SpotCheck) IsFor(id proto.CopyID) bool { return c.Copy == "" || c.Copy == id }

// ListSpotChecks returns the spot checks that match, the oldest first.
func (j Jobs) ListSpotChecks(matches func(*SpotCheck) bool) (checks []*SpotCheck) {
	for _, check := range j.SpotChecks {
		if matches(check) {
			checks = append(checks, check)
		}
	}
	slices.SortFunc(checks, func(a, b *SpotCheck) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Sweep, b.Sweep))
	})
	return checks
}

// IsSpotCheck reports whether the sweep is that of a spot check.
func (s *Sweep) IsSpotCheck() bool {
	trigger := s.rollout().Trigger
	return trigger != nil && trigger.Kind == proto.TriggerSpotCheck
}

// Recheck marks a cell of a spot check. Such a cell is only recorded, and no answer rests on it. It becomes an ordinary
// cell, with its recordings, when another sweep asks for it.
type Recheck struct {
	// Of is the cell that it is compared with.
	Of proto.CellID `json:"of,omitempty"`
	// Limit is set if there is no recording to compare it with. It is replayed then, and must need no more than this.
	Limit proto.Bytes `json:"limit_bytes,omitempty"`
	// Rank is its place in the order of the runs.
	Rank int `json:"rank"`
	// Recordings is how many are wanted.
	Recordings int `json:"recordings"`
}

// SetRecheck sets the mark of a cell that belongs to a spot check's sweep alone.
type SetRecheck struct {
	Key     Key     `json:"key"`
	Recheck Recheck `json:"recheck"`
}

// Confirmation replaces the Record.Alike of a cell.
type Confirmation struct {
	Key   Key            `json:"key"`
	Alike []proto.CopyID `json:"alike"`
	// Runs are recordings of a spot check that exceeded the cell's own. They are added to it.
	Runs []Run `json:"runs,omitempty"`
}

// How many runs of a spot check's cell may crash, or be disturbed, before it is given up. Other cells get as many.
const (
	maxCrashes      = 3
	maxDisturbances = 10
)

// CountRuns returns how many of the record's runs have one of these verdicts.
func (r *Record) CountRuns(verdicts ...proto.Verdict) (runs int) {
	for i := range r.Runs {
		if slices.Contains(verdicts, r.Runs[i].Outcome.Verdict()) {
			runs++
		}
	}
	return runs
}

// AwaitsRecording reports whether a spot check's cell needs another run: it has too few recordings, has not run out of
// memory, and has not been given up.
func (r *Record) AwaitsRecording() bool {
	isHopeless := r.CountRuns(proto.VerdictFail, proto.VerdictConfirm, proto.VerdictGiveUp) > 0
	hasCrashed := r.CountRuns(proto.VerdictRepeat) >= maxCrashes
	wasDisturbed := r.CountRuns(proto.VerdictElsewhere) >= maxDisturbances
	if isHopeless || hasCrashed || wasDisturbed {
		return false
	}
	return r.CountRuns(proto.VerdictPass) < r.Recheck.Recordings
}

// updateSpotChecksLocked applies what an update says of spot checks and their cells.
func (m *Machine) updateSpotChecksLocked(cmd *UpdateJobs) {
	for _, check := range cmd.SpotChecks {
		own(m, &m.v.Jobs.SpotChecks)[check.Sweep] = &check
	}
	for _, id := range cmd.ForgetSpotChecks {
		delete(own(m, &m.v.Jobs.SpotChecks), id)
	}
	for _, set := range cmd.Rechecks {
		record := m.v.Records.Get(set.Key)
		if record != nil && len(record.Sweeps) == 1 && m.v.Sweeps[record.Sweeps[0]].IsSpotCheck() {
			m.updateLocked(record, func(r *Record) { r.Recheck = &set.Recheck })
		}
	}
	for _, confirmation := range cmd.Confirm {
		if record := m.v.Records.Get(confirmation.Key); record != nil {
			m.updateLocked(record, func(r *Record) {
				r.Alike = confirmation.Alike
				r.Runs = append(slices.Clip(r.Runs), confirmation.Runs...)
			})
		}
	}
}

// leaveSpotCheck makes an ordinary cell of a spot check's, for a sweep with this search.
func (r *Record) leaveSpotCheck(search proto.Search) {
	r.Recheck = nil
	r.RecordsItself = true
	r.Search = search
	r.RunsBefore = len(r.Runs)
}
