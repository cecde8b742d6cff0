package registry

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// removeSweepLocked removes a sweep that has ended, the sweeps that repeat its cells, and the measurements that no
// other sweep sees. withLaterRuns is that of Retract.
func (m *Machine) removeSweepLocked(id proto.MatrixID, withLaterRuns bool) {
	sweep := m.v.Sweeps[id]
	if sweep == nil {
		return // it went with the sweep that it repeats
	}
	firstCell := m.v.Records.Get(Key{Origin: sweep.Origin, Cell: sweep.Cells[0]})
	delete(own(m, &m.v.Sweeps), id)
	if !m.hasLaterSweepLocked(sweep) { // the earlier results are in force again, so what this sweep showed against them goes too
		m.v.Inventory.Increases = m.v.Inventory.Increases.Keep(func(i Increase) bool { return i.Index != sweep.Index })
	}
	for _, otherID := range slices.Sorted(maps.Keys(m.v.Sweeps)) {
		other := m.v.Sweeps[otherID]
		switch {
		case other == nil || other.Rollout == nil:
		case other.Rollout.Trigger != nil && other.Rollout.Trigger.Kind == proto.TriggerRepeat && other.Rollout.Trigger.Of == id:
			m.removeSweepLocked(otherID, withLaterRuns)
		case other.Standing() && sweep.Replaces(other):
			m.updateRolloutLocked(otherID, func(r *proto.Rollout) { r.Ended = true }) // or it would be in force again
		}
	}
	m.dropVerdictsLocked(map[proto.MatrixID]bool{id: true})
	for _, cell := range sweep.Cells {
		m.leaveLocked(m.v.Records.Get(Key{Origin: sweep.Origin, Cell: cell}), id, withLaterRuns)
	}
	m.handOverChecksLocked(sweep)
	if !sweep.IsForReport() && !sweep.IsSpotCheck() {
		m.removeLoneReportSweepsLocked(firstCell)
	}
}

// hasLaterSweepLocked reports whether a later sweep has one of this sweep's cells.
func (m *Machine) hasLaterSweepLocked(sweep *Sweep) bool {
	return slices.ContainsFunc(sweep.Cells, func(cell proto.CellID) bool {
		return slices.ContainsFunc(m.v.Records.Get(Key{Origin: sweep.Origin, Cell: cell}).Sweeps, func(id proto.MatrixID) bool {
			return m.v.Sweeps[id] != nil && m.v.Sweeps[id].Index > sweep.Index
		})
	})
}

// Replaces reports whether s has a rollout policy that took the place of another sweep's.
func (s *Sweep) Replaces(other *Sweep) bool {
	return s.Rollout != nil && s.Rollout.Policy != nil && s.Name == other.Name && s.Origin == other.Origin && s.Index > other.Index
}

// leaveLocked takes a removed sweep out of a record, with the measurements that only this sweep saw.
func (m *Machine) leaveLocked(record *Record, id proto.MatrixID, withLaterRuns bool) {
	next := *record
	next.Sweeps = slices.DeleteFunc(slices.Clone(record.Sweeps), func(other proto.MatrixID) bool { return other == id })
	if len(next.Sweeps) == 0 && !m.isCheckOfLiveSweepLocked(record) {
		m.removeRecordLocked(record.Key)
		return
	}
	seen := map[*Record]bool{}
	for _, other := range next.Sweeps {
		sweep := m.v.Sweeps[other]
		// A repeat always sees the newest measurement, and would keep a wrong one in force.
		if sweep != nil && (repeats(sweep.Rollout) == 0 || !withLaterRuns) {
			seen[record.seenBy(sweep)] = true
		}
	}
	// A result that came back after a failed rerun stays as long as its original does.
	isSeen := func(r *Record) bool {
		return seen[r] || slices.ContainsFunc(record.Earlier, func(original *Record) bool { return seen[original] && r.Resumes(original) })
	}
	next.Earlier = slices.DeleteFunc(slices.Clone(record.Earlier), func(r *Record) bool { return r.Replaced > 0 && !isSeen(r) })
	next.dropCarriedFor(id)
	last := len(next.Earlier) - 1
	if last >= 0 && !seen[record] && next.Settled != nil && (!isSeen(record) || record.Resumes(next.Earlier[last])) {
		m.revertLocked(&next)
		m.updateLocked(m.v.Records.Get(next.Key), func(r *Record) { r.dropCarriedFor(id) })
		return
	}
	m.updateLocked(&next, func(*Record) {})
}

// isCheckOfLiveSweepLocked reports whether a record began as a check run of a sweep that still exists.
func (m *Machine) isCheckOfLiveSweepLocked(r *Record) bool {
	if r.Check == nil {
		return false
	}
	sweep := m.v.Sweeps[r.Check.Sweep]
	return sweep != nil && slices.Contains(sweep.Checks, r.Key.Cell)
}

// handOverChecksLocked gives a removed sweep's check runs to the newest sweep with cells in their group, whose
// formulas they have tested. The check runs of a group that has no cells left are removed.
func (m *Machine) handOverChecksLocked(removed *Sweep) {
	if len(removed.Checks) == 0 {
		return
	}
	heirs := m.findNewestSweepsLocked()
	for _, cell := range removed.Checks {
		record := m.v.Records.Get(Key{Origin: removed.Origin, Cell: cell})
		if record == nil {
			continue
		}
		heir := heirs[AwaitedGroupOf(record)]
		if heir == nil {
			if len(record.Sweeps) == 0 { // otherwise it goes with the sweep that it names, which is being removed too
				m.removeRecordLocked(record.Key)
			}
			continue
		}
		m.updateSweepLocked(heir.ID, func(s *Sweep) { s.Checks = append(slices.Clip(s.Checks), cell) })
		m.updateLocked(record, func(r *Record) {
			r.Check = new(*r.Check)
			r.Check.Sweep = heir.ID
		})
	}
}

func (m *Machine) removeRecordLocked(key Key) {
	m.v.Records = m.v.Records.Without(key)
	delete(own(m, &m.v.Settlements), key)
}
