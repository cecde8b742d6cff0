package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// InForce returns the record that answers should rest on. While a cell is measured again, this is its previous measurement.
func (r *Record) InForce() *Record {
	if n := len(r.Earlier); n > 0 && r.Settled == nil && !r.Earlier[n-1].isUndone() {
		return r.Earlier[n-1]
	}
	return r
}

// isUndone reports whether an earlier measurement is a failed rerun, which gave way in the entry that settled it.
func (r *Record) isUndone() bool { return r.Replaced > 0 && r.Replaced == r.Settled.Index }

// MustRecord reports whether somebody asked for the cell to be measured again, so that it may not be predicted from other cells.
func (r *Record) MustRecord() bool { return len(r.Earlier) > 0 && r.Earlier[0].Replaced > 0 }

// RecordOf returns a cell's record as a sweep sees it: without the measurements that later sweeps made again.
func (v View) RecordOf(sweep *Sweep, id proto.CellID) *Record {
	return v.Records.Get(Key{Origin: sweep.Origin, Cell: id}).seenBy(sweep)
}

// seenBy returns the measurement that belongs to a sweep. The record may be nil.
func (r *Record) seenBy(sweep *Sweep) *Record {
	if r == nil || repeats(sweep.Rollout) > 0 { // a repeat adds recordings to the newest measurement
		return r
	}
	for _, earlier := range r.Earlier {
		if earlier.Replaced > sweep.Index {
			return earlier
		}
	}
	return r
}

// hasResult reports whether a record has settled on something that it measured or predicted.
func (r *Record) hasResult() bool { return r.Settled != nil && r.Settled.State != proto.CellCancelled }

// restartLocked empties a settled record, so that the cell is measured from the start. The present measurement
// answers questions until then. With keep, it also stays with the sweeps that came before this entry.
func (m *Machine) restartLocked(record *Record, keep bool) {
	old := *record
	old.Earlier, old.Open, old.Sweeps = nil, nil, slices.Clip(record.Sweeps)
	old.Alike = nil
	if keep {
		old.Replaced = m.v.AppliedIndex
	}
	m.reopenLocked(record.Key, record.Settled)
	m.updateLocked(record, func(r *Record) {
		r.clearResults()
		r.Earlier = append(slices.Clip(r.Earlier), &old)
	})
}

func (r *Record) clearResults() {
	r.Runs, r.Open, r.RunsBefore, r.Prediction, r.Settled, r.Lateness = nil, nil, 0, nil, nil, Lateness{}
	r.Variation = nil
	r.BorrowedAt = 0
}

// dropStandIn removes a discarded measurement that answered questions while the cell ran again.
func (r *Record) dropStandIn() {
	if n := len(r.Earlier); n > 0 && r.Earlier[n-1].Replaced == 0 {
		r.Earlier = slices.Clone(r.Earlier[:n-1])
	}
}

// withdrawAbandonedLocked withdraws the formulas of a discarded measurement's group, if the cell has now run under
// another torch and none of their recordings is left. Nothing would ever fit them again.
func (m *Machine) withdrawAbandonedLocked(rerun *Record) {
	standIn := rerun.InForce()
	if standIn == rerun || standIn.Replaced > 0 || len(rerun.Runs) == 0 {
		return
	}
	key, isKept := GroupOf(standIn), func(task proto.TaskID) bool { return !m.isDiscardedLocked(task) }
	if set := m.v.Coefficients[key]; set != nil && key != GroupOf(rerun) && !slices.ContainsFunc(set.Evidence, isKept) {
		m.withdrawLocked(key)
	}
}

// revertLocked throws a record's newest measurement away, and puts the previous one back in force.
func (m *Machine) revertLocked(record *Record) {
	if record.Settled != nil {
		m.reopenLocked(record.Key, record.Settled)
	}
	next, last := *record, len(record.Earlier)-1
	next.Earlier = slices.Clone(record.Earlier[:last])
	m.resumeLocked(&next, record.Earlier[last])
}

// resumeLocked gives a record the runs and the result of another measurement of its cell.
func (m *Machine) resumeLocked(record, old *Record) {
	m.updateLocked(record, func(r *Record) {
		r.clearResults()
		r.Runs, r.RunsBefore, r.Prediction = old.Runs, old.RunsBefore, old.Prediction
		r.Variation = old.Variation
		r.Carried = old.Carried
		r.BorrowedAt = old.BorrowedAt
		if m.keepsLate {
			r.Lateness = old.Lateness
		}
		r.Settled = new(*old.Settled)
		r.Settled.Index, r.Settled.Revision = m.v.AppliedIndex, m.revisionLocked(r.Key)
	})
}

// Resumes reports whether r is an earlier measurement that came back because its rerun failed.
func (r *Record) Resumes(earlier *Record) bool {
	return r.Settled != nil && r.Settled.Resumes > 0 && earlier.Settled != nil && r.Settled.Resumes == earlier.firstSettled()
}

func (r *Record) firstSettled() uint64 { return cmp.Or(r.Settled.Resumes, r.Settled.Index) }

// outlivesRerunLocked reports whether a measurement stays in force although its rerun has settled. It does if the
// rerun failed without showing that the job needs more.
func (m *Machine) outlivesRerunLocked(old, rerun *Record) bool {
	need := old.statedNeed(m.filledCardLocked(old))
	hasAnswer := old.State() != proto.CellFailed || need > 0
	return hasAnswer && !old.Wrong && m.failedWithinLocked(rerun, need)
}

// failedWithinLocked reports whether a cell has failed without filling its card or showing that it needs more than
// this.
func (m *Machine) failedWithinLocked(r *Record, need proto.Bytes) bool {
	return r.State() == proto.CellFailed && m.filledCardLocked(r) == nil && r.statedNeed(nil) <= need
}

// filledCardLocked is FilledCard by the rules of the command that is being applied.
func (m *Machine) filledCardLocked(r *Record) *Run {
	if m.carriesRuns {
		return r.FilledCard()
	}
	return r.lastRefusal()
}

// beforeWideningLocked returns a record as it was before a later sweep reopened it to ask for more, such as test runs
// of a predicted cell. It returns nil if the record is in work for another reason.
func (m *Machine) beforeWideningLocked(record *Record) *Record {
	lost, n := m.v.Settlements[record.Key], len(record.Sweeps)
	if len(lost) == 0 || n < 2 {
		return nil
	}
	old := *record
	old.Settled, old.Earlier, old.Replaced = lost[len(lost)-1], nil, m.v.Sweeps[record.Sweeps[n-1]].Index
	if standIn := record.InForce(); old.Settled.Boundary.Boundary == 0 || standIn != record && standIn.Settled.Revision == old.Settled.Revision {
		return nil
	}
	old.Search = m.v.Sweeps[record.Sweeps[0]].Search // so that asking for more reopens it again
	old.Search.Checks = record.Search.Checks
	return &old
}

// keepResultLocked puts a cell's result back in force if the rerun that has just settled has failed, and reports
// whether it did. before is the record just before it settled.
func (m *Machine) keepResultLocked(before *Record) bool {
	rerun, old, widened := m.v.Records.Get(before.Key), before.InForce(), m.beforeWideningLocked(before)
	switch {
	case widened != nil && m.failedWithinLocked(rerun, widened.Settled.Boundary.Boundary):
		old, rerun = widened, new(*rerun)
		rerun.Search, rerun.Earlier = old.Search, append(slices.Clip(rerun.Earlier), old)
	case widened != nil || old == before || !m.outlivesRerunLocked(old, rerun):
		return false
	}
	m.undoFailedRerunLocked(rerun, old)
	return true
}

// undoFailedRerunLocked puts the old measurement back in force. A sweep that asked for the rerun still sees it fail.
func (m *Machine) undoFailedRerunLocked(rerun, old *Record) {
	if old.Replaced > 0 {
		m.restartLocked(rerun, true)
	} else {
		m.reopenLocked(rerun.Key, rerun.Settled)
	}
	resumed := *old
	resumed.Settled = new(*old.Settled)
	resumed.Settled.Resumes = old.firstSettled()
	if old.State() != proto.CellFailed {
		resumed.Settled.Reason = "this result stays, because measuring it again failed: " + rerun.Settled.Reason
	}
	m.resumeLocked(m.v.Records.Get(rerun.Key), &resumed)
}

// markWrongLocked marks the measurement that stands in for a restarted cell.
func (m *Machine) markWrongLocked(key Key) {
	m.updateLocked(m.v.Records.Get(key), func(r *Record) {
		standIn := *r.InForce()
		standIn.Wrong = true
		r.Earlier = append(slices.Clone(r.Earlier[:len(r.Earlier)-1]), &standIn)
	})
}

// remeasureLocked restarts the cells that have a result, and the check runs of their groups, which are as old as they are.
// A catch-up also restarts the cells that were cancelled after some runs, since those would stay out of date.
func (m *Machine) remeasureLocked(cmd *AddSweep, ids []proto.CellID) {
	hasRuns := func(r *Record) bool {
		hasEndedAfterRuns := r.Settled != nil && len(r.Runs) > 0
		return r.hasResult() || (cmd.CatchUp != nil && hasEndedAfterRuns)
	}
	torches := map[GroupKey][]string{} // that the cells of each group name
	for _, id := range ids {
		if record := m.v.Records.Get(Key{Origin: cmd.Origin, Cell: id}); record != nil && hasRuns(record) {
			group := AwaitedGroupOf(record)
			if !slices.Contains(torches[group], record.Cell.Torch) {
				torches[group] = append(torches[group], record.Cell.Torch)
			}
			m.restartLocked(record, true)
		}
	}
	for _, record := range m.v.Records.All() {
		if !record.IsCheck() || !record.hasResult() {
			continue
		}
		named := torches[AwaitedGroupOf(record)]
		isSpared := cmd.SparesOtherTorch && !slices.Contains(named, record.Cell.Torch)
		if len(named) > 0 && !isSpared {
			m.restartLocked(record, false)
		}
	}
}
