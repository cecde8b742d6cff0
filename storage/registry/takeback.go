package registry

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A sweep is taken back because the job may have been wrong while it ran. So every run that it caused goes with it:
// those of its own cells, those that it added to the cells of earlier sweeps, the check runs that tested any of
// these, and the reported sizes that ran meanwhile. The planner then orders new runs. Commands in the log depend on the
// rules in this file.

// canTakeBack reports whether a cell has something to retract. A cancelled one has no result, but its runs count.
func (cmd *Retract) canTakeBack(r *Record) bool {
	hasRuns := r.Settled != nil && len(r.Runs) > 0
	return r.hasResult() || (cmd.WithLaterRuns && hasRuns)
}

// HasRetracted reports whether an operator has taken a cell back from a sweep.
func (s *Sweep) HasRetracted(id proto.CellID) bool {
	_, isRetracted := slices.BinarySearch(s.Retracted, id)
	return isRetracted
}

// noteRetractedLocked stores the retracted cells with their sweep. One that gets an earlier result back shows no sign
// of it.
func (m *Machine) noteRetractedLocked(cmd *Retract) {
	if m.v.Sweeps[cmd.Of] == nil {
		return
	}
	m.updateSweepLocked(cmd.Of, func(s *Sweep) {
		ids := slices.Concat(s.Retracted, lists.Map(cmd.Cells, func(key Key) proto.CellID { return key.Cell }))
		slices.Sort(ids)
		s.Retracted = slices.Compact(ids)
	})
}

// undoReopeningsLocked puts back the cells that some sweeps have reopened, as they were before. Those are cells of
// earlier sweeps for which they asked more, such as test runs, or that had been cancelled.
func (m *Machine) undoReopeningsLocked(ids []proto.MatrixID) {
	for _, id := range ids {
		sweep := m.v.Sweeps[id]
		for _, cell := range sweep.Cells {
			r := m.v.Records.Get(Key{Origin: sweep.Origin, Cell: cell})
			if old := m.findSettlementBeforeLocked(r, sweep); old != nil {
				m.undoReopeningLocked(r, sweep, old)
			}
		}
	}
}

// findSettlementBeforeLocked returns the one that a sweep has reopened, or nil. It is nil too if a later sweep has the
// cell, or if the cell has been measured from the start since.
func (m *Machine) findSettlementBeforeLocked(r *Record, sweep *Sweep) *Settlement {
	isLast := len(r.Sweeps) > 0 && r.Sweeps[len(r.Sweeps)-1] == sweep.ID
	lost := m.v.Settlements[r.Key]
	if !isLast || len(lost) == 0 {
		return nil
	}
	old := lost[len(lost)-1]
	wasReplaced := slices.ContainsFunc(r.Earlier, func(earlier *Record) bool { return earlier.Replaced >= sweep.Index })
	hadNoRuns := old.State == proto.CellPredicted || old.State == proto.CellCancelled
	hasItsRuns := r.RunsBefore > 0 || (hadNoRuns && r.InForce() == r)
	if old.Index > sweep.Index || wasReplaced || !hasItsRuns {
		return nil
	}
	return old
}

func (m *Machine) undoReopeningLocked(r *Record, sweep *Sweep, settlement *Settlement) {
	old := *r
	old.Settled = settlement
	old.Runs = slices.Clip(r.Runs[:r.RunsBefore])
	old.RunsBefore = 0
	if !old.hadPredictionBefore(sweep) {
		old.Prediction = nil
		old.BorrowedAt = settlement.Index
	}
	if r.Settled != nil {
		m.reopenLocked(r.Key, r.Settled)
	}
	m.resumeLocked(r, &old)
	m.updateLocked(m.v.Records.Get(r.Key), func(r *Record) { r.Search = m.findSearchWithoutLocked(r, sweep) })
}

// hadPredictionBefore reports whether a record's prediction is that of its own recording, or older than a sweep.
func (r *Record) hadPredictionBefore(sweep *Sweep) bool {
	isOlder := r.BorrowedAt != 0 && r.BorrowedAt < sweep.Index
	return r.PredictedFrom() == proto.FromRecording || (isOlder && r.PredictedFrom() != proto.FromProbe)
}

// findSearchWithoutLocked returns what a cell's other sweeps ask of it, so that asking for more reopens it again.
func (m *Machine) findSearchWithoutLocked(r *Record, without *Sweep) proto.Search {
	others := lists.Keep(r.Sweeps, func(id proto.MatrixID) bool { return id != without.ID })
	if len(others) == 0 {
		return r.Search
	}
	search := m.v.Sweeps[others[0]].Search
	for _, id := range others[1:] {
		search = widen(search, m.v.Sweeps[id].Search)
	}
	search.Checks = r.Search.Checks
	return search
}

// takeBackLaterRunsLocked takes the runs that no matrix has asked for. before has the records and sweeps as they were.
func (m *Machine) takeBackLaterRunsLocked(cmd *Retract, before View) {
	since := m.findTakenBackGroupsLocked(cmd, before)
	m.deleteChecksLocked(m.listLaterChecksLocked(since, before))
	for _, sweep := range m.v.ListReportSweeps() {
		r := m.v.ReportedRecord(sweep)
		index, isTakenBack := since[AwaitedGroupOf(r)]
		isLater := r.hasResult() && r.Settled.Index > index
		isUnfinished := cmd.WithUnfinished && r.Settled == nil
		mayHaveRunSince := isLater || isUnfinished
		if isTakenBack && mayHaveRunSince && m.v.IsOnlyReported(r) {
			m.measureAnewLocked(r)
		}
	}
}

// measureAnewLocked empties a cell. Unlike after a restart, its result does not answer questions meanwhile.
func (m *Machine) measureAnewLocked(record *Record) {
	if record.Settled != nil {
		m.reopenLocked(record.Key, record.Settled)
	}
	m.updateLocked(record, func(r *Record) {
		r.clearResults()
		r.Carried = nil
		r.Earlier = nil
	})
}

// listLaterChecksLocked returns the check runs that may have tested what was taken back from some groups since a raft
// index, whichever sweep paid for them.
func (m *Machine) listLaterChecksLocked(since map[GroupKey]uint64, before View) (keys []Key) {
	misled := m.findMisledGroupsLocked(since, before)
	for key, r := range m.v.Records.All() {
		if r.Check == nil {
			continue
		}
		index, isTakenBack := since[AwaitedGroupOf(r)]
		isLater := r.Settled == nil || r.Settled.Index > index
		if misled[AwaitedGroupOf(r)] || (isTakenBack && isLater) {
			keys = append(keys, key)
		}
	}
	return keys
}

// findMisledGroupsLocked returns the groups with other settings whose formulas or check runs have changed since a sweep
// was submitted that is now taken back. They share its memory model, so their earlier check runs say nothing about
// today's terms. Their later ones may have run the same wrong job.
func (m *Machine) findMisledGroupsLocked(since map[GroupKey]uint64, before View) map[GroupKey]bool {
	misled := map[GroupKey]bool{}
	if len(since) == 0 {
		return misled
	}
	familyOf := func(r *Record) FamilyKey { return FamiliesOf(r.Key.Origin, r.Cell)[0] }
	newest := map[FamilyKey]uint64{}
	for old := range m.v.Records.Since(before.Records) {
		if old != nil {
			newest[familyOf(old)] = max(newest[familyOf(old)], since[AwaitedGroupOf(old)])
		}
	}
	for _, r := range m.v.Records.All() {
		if r.Check == nil || since[AwaitedGroupOf(r)] > 0 {
			continue
		}
		submitted := newest[familyOf(r)]
		set := m.v.Coefficients[GroupOf(r)]
		isLater := r.Settled == nil || r.Settled.Index > submitted
		isRefitted := set != nil && set.Index > submitted
		if submitted > 0 && (isLater || isRefitted) {
			misled[AwaitedGroupOf(r)] = true
		}
	}
	return misled
}

// findTakenBackGroupsLocked returns the groups in which a result has changed, or whose newest sweep was removed. For
// each it returns the raft index of the sweep that was taken back.
func (m *Machine) findTakenBackGroupsLocked(cmd *Retract, before View) map[GroupKey]uint64 {
	since := map[GroupKey]uint64{}
	note := func(r *Record, sweep *Sweep) {
		group := AwaitedGroupOf(r)
		since[group] = earliest(since[group], sweep.Index)
	}
	for _, key := range cmd.Cells {
		r := before.Records.Get(key)
		if sweep := before.Sweeps[before.findFirstSweep(r)]; sweep != nil {
			note(r, sweep)
		}
	}
	newest := m.findNewestSweepsLocked()
	for _, id := range cmd.Sweeps {
		sweep := before.Sweeps[id]
		if sweep.IsSpotCheck() || repeats(sweep.Rollout) > 0 {
			continue // these cause no check runs
		}
		for _, cell := range sweep.Cells {
			old := before.Records.Get(Key{Origin: sweep.Origin, Cell: cell})
			now := m.v.Records.Get(old.Key)
			hasChanged := now == nil || now.IsKept() || now.Settled != old.Settled
			heir := newest[AwaitedGroupOf(old)]
			if hasChanged || heir == nil || heir.Index < sweep.Index {
				note(old, sweep)
			}
		}
	}
	return since
}

// findNewestSweepsLocked returns the last one that has cells in each group.
func (m *Machine) findNewestSweepsLocked() map[GroupKey]*Sweep {
	newest := map[GroupKey]*Sweep{}
	for _, record := range m.v.Records.All() {
		group := AwaitedGroupOf(record)
		for _, id := range record.Sweeps {
			if sweep := m.v.Sweeps[id]; sweep != nil && (newest[group] == nil || sweep.Index > newest[group].Index) {
				newest[group] = sweep
			}
		}
	}
	return newest
}

// deleteChecksLocked deletes some check runs. One that a matrix has asked for since stays, as an ordinary cell.
func (m *Machine) deleteChecksLocked(keys []Key) {
	for _, key := range keys {
		r := m.v.Records.Get(key)
		if r == nil || r.Check == nil {
			continue
		}
		if m.v.Sweeps[r.Check.Sweep] != nil {
			m.updateSweepLocked(r.Check.Sweep, func(s *Sweep) {
				s.Checks = lists.Keep(s.Checks, func(id proto.CellID) bool { return id != key.Cell })
			})
		}
		if r.IsCheck() {
			m.removeRecordLocked(key)
			continue
		}
		m.updateLocked(r, (*Record).forgetCheck)
	}
}

// deleteModelsLocked deletes the memory models that were built from a recording which some records have lost.
func (m *Machine) deleteModelsLocked(before Records) {
	lost := map[proto.Digest]bool{}
	for old, now := range m.v.Records.Since(before) {
		if old == nil {
			continue
		}
		for _, digest := range []proto.Digest{old.recordingDigest(), old.InForce().recordingDigest()} {
			isKept := now != nil && (now.recordingDigest() == digest || now.InForce().recordingDigest() == digest)
			lost[digest] = lost[digest] || !isKept
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(m.v.Programs), FamilyKey.Compare) {
		if slices.ContainsFunc(m.v.Programs[key].Inputs, func(input proto.Digest) bool { return lost[input] }) {
			delete(own(m, &m.v.Programs), key)
		}
	}
}

// forgetCheck makes a record one that never was a check run.
func (r *Record) forgetCheck() {
	r.Check = nil
	r.TestsSince = 0
	r.Earlier = lists.Map(r.Earlier, func(earlier *Record) *Record {
		earlier = new(*earlier)
		earlier.forgetCheck()
		return earlier
	})
}
