package registry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

func (m *Machine) addSweepLocked(cmd *AddSweep) Reply {
	cmd = cmd.unpacked()
	if why := cmp.Or(refuseSweep(cmd), m.v.refuseTeamOfSweep(cmd)); why != "" {
		return Reply{Refused: why}
	}
	cells, ids := canonicalCells(cmd.Cells)
	if made := m.v.Requested(cmd.Request); made != nil {
		const used = "idempotency key %s was already used for sweep %s, which has other cells: use a key for one request only"
		return m.answerAgainLocked(made, cmd.Origin, ids, fmt.Sprintf(used, cmd.Request, made.ID))
	}
	if why := m.refuseRepeatLocked(cmd, ids); why != "" {
		return Reply{Refused: why}
	}
	if known := m.v.Sweeps[cmd.ID]; known != nil {
		m.claimSweepLocked(known, cmd)
		return m.answerAgainLocked(known, cmd.Origin, ids, fmt.Sprintf("sweep %s exists with other cells: submit under another id", cmd.ID))
	}
	submission := Submission{m.v.AppliedTime, m.v.AppliedIndex, cmd.Request, cmd.By, cmd.Remeasure, cmd.Reported}
	own(m, &m.v.Sweeps)[cmd.ID] = &Sweep{ID: cmd.ID, Name: cmd.Name, Origin: cmd.Origin, Search: cmd.Search, Source: cmd.Source,
		Set: cmd.Set, Cells: ids, Submission: submission, Team: cmd.Team, Rollout: cmd.Rollout,
		OpensOnlyChanges: cmd.OpensOnlyChanges, ComparesSizes: cmd.ComparesSizes, CatchUp: cmd.CatchUp,
		IgnoreEnv: cmd.IgnoreEnv, UpperLimits: cmd.UpperLimits}
	if cmd.Remeasure {
		before := m.v.Records
		restarted := cmd.CatchUp.withoutShared(ids)
		m.remeasureLocked(cmd, restarted)
		m.remeasureReportedLocked(cmd.Origin, restarted)
		switch {
		case !cmd.KeepVariation:
			m.forgetCarriedLocked(before)
		case !m.carriesRuns:
			m.keepVariationLocked(before)
		}
	}
	if cmd.MergeEqual {
		m.mergeEqualLocked(cmd.Origin, ids)
	}
	var created []*Record
	var joined []proto.CellID
	sweeps := []proto.MatrixID{cmd.ID} // the new records share it, since none is changed in place
	for i, cell := range cells {
		key := Key{Origin: cmd.Origin, Cell: ids[i]}
		record := m.v.Records.Get(key)
		if record == nil {
			created = append(created, &Record{Key: key, Cell: cell, Search: cmd.Search, Sweeps: sweeps,
				NextRun: 1, LastIndex: m.v.AppliedIndex, RecordsItself: cmd.RecordAll})
			continue
		}
		joined = append(joined, ids[i])
		m.joinLocked(record, cmd)
	}
	m.v.Records = m.v.Records.With(created...)

	reply := m.countCellsLocked(cmd.Origin, joined)
	reply.New = len(created)
	reply.Accepted, reply.Sweep = true, cmd.ID
	return reply
}

func refuseSweep(cmd *AddSweep) string {
	switch {
	case cmd.ID == "" || strings.Trim(string(cmd.ID), "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
		return fmt.Sprintf("sweep id %q may contain only [a-z0-9-]", cmd.ID)
	case cmd.Origin != proto.OriginMeasured && cmd.Origin != proto.OriginSimulated:
		return fmt.Sprintf("a sweep's origin must be measured or simulated, not %q", cmd.Origin)
	case len(cmd.Cells) == 0:
		return "a sweep needs at least one cell"
	}
	return refuseRequestKey(cmd.Request)
}

// canonicalCells sorts cells and leaves out doubles. Cells come sorted from the
// matrix as a rule; sorting them again would cost most of the command's time.
func canonicalCells(cells []proto.Cell) ([]proto.Cell, []proto.CellID) {
	if !slices.IsSortedFunc(cells, proto.Cell.Compare) {
		cells = slices.Clone(cells)
		slices.SortFunc(cells, proto.Cell.Compare)
	}
	kept := make([]proto.Cell, 0, len(cells))
	ids := make([]proto.CellID, 0, len(cells))
	// Each cell comes out of the log with maps of its own. Sharing equal ones saves memory, and time for
	// whoever goes through a large sweep.
	envs := map[string]map[string]string{}
	for _, cell := range cells {
		if cell.Env == nil {
			cell.Env = map[string]string{}
		}
		if text := proto.EnvString(cell.Env); envs[text] != nil && maps.Equal(envs[text], cell.Env) {
			cell.Env = envs[text]
		} else {
			envs[text] = cell.Env
		}
		if n := len(kept); n > 0 && len(cell.Workload.Params) > 0 && cell.Workload.Equal(kept[n-1].Workload) {
			cell.Workload = kept[n-1].Workload
		}
		id := cell.ID()
		if n := len(ids); n > 0 && ids[n-1] == id {
			continue
		}
		kept, ids = append(kept, cell), append(ids, id)
	}
	return kept, ids
}

func (m *Machine) countCellsLocked(origin proto.Origin, ids []proto.CellID) Reply {
	var reply Reply
	for _, id := range ids {
		if m.v.Records.Get(Key{Origin: origin, Cell: id}).Settled != nil {
			reply.Settled++
		} else {
			reply.Known++
		}
	}
	return reply
}

// joinLocked adds a known record to a new sweep and reopens it if need be.
func (m *Machine) joinLocked(record *Record, cmd *AddSweep) {
	if repeats(cmd.Rollout) > 0 { // what has settled stays as it is
		m.updateLocked(record, func(r *Record) { r.Sweeps = append(slices.Clip(r.Sweeps), cmd.ID) })
		return
	}
	m.updateLocked(record, func(r *Record) {
		if r.Recheck != nil {
			r.leaveSpotCheck(cmd.Search)
		}
		merged := widen(r.Search, cmd.Search)
		more := merged != r.Search
		if r.IsCheck() {
			merged, more = cmd.Search, true
		}
		merged.Checks = max(r.Search.Checks, cmd.Search.Checks) // check runs are not about this cell, so they do not reopen it
		r.Search = merged
		r.Sweeps = append(slices.Clip(r.Sweeps), cmd.ID)
		if s := r.Settled; s != nil && (more || s.State == proto.CellCancelled || s.State == proto.CellFailed) {
			m.reopenLocked(r.Key, s)
			r.Settled = nil
			r.RunsBefore = len(r.Runs)
		}
		if cmd.RecordAll && r.Settled == nil {
			r.RecordsItself = true
		}
	})
}

// updateLocked replaces a record by a changed copy; change must replace slices
// and pointers, never write through them.
func (m *Machine) updateLocked(record *Record, change func(*Record)) {
	next := *record
	change(&next)
	next.LastIndex = m.v.AppliedIndex
	m.v.Records = m.v.Records.With(&next)
}

// updateSweepLocked does the same for a sweep.
func (m *Machine) updateSweepLocked(id proto.MatrixID, change func(*Sweep)) {
	next := *m.v.Sweeps[id]
	change(&next)
	own(m, &m.v.Sweeps)[id] = &next
}

// widen is the search that satisfies both a and b. Prediction wins over
// bisection, because it answers what a bisection does and more.
func widen(a, b proto.Search) proto.Search {
	out := a
	if b.Strategy == proto.StrategyPredict {
		out.Strategy = b.Strategy
	}
	if certifyRank(b.Certify) > certifyRank(a.Certify) {
		out.Certify = b.Certify
	}
	out.SamplePercent = max(a.SamplePercent, b.SamplePercent)
	if out.Certify != proto.CertifySample {
		out.SamplePercent = 0
	}
	out.Min = min(a.Min, b.Min)
	if out.Max = max(a.Max, b.Max); a.Max == 0 || b.Max == 0 {
		out.Max = 0 // zero is the card's total memory, the widest there is
	}
	return out
}

func certifyRank(c proto.Certify) int {
	return slices.Index([]proto.Certify{proto.CertifyNone, proto.CertifySample, proto.CertifyEdges, proto.CertifyAll}, c)
}

func (m *Machine) cancelSweepLocked(cmd *CancelSweep) Reply {
	known := m.v.Sweeps[cmd.ID]
	if known == nil {
		return Reply{Refused: fmt.Sprintf("there is no sweep %q", cmd.ID)}
	}
	if known.Cancelled {
		return Reply{}
	}
	if !m.hasWorkLocked(known) {
		if known.Standing() {
			m.updateRolloutLocked(cmd.ID, func(r *proto.Rollout) { r.Ended = true })
			return Reply{Accepted: true}
		}
		return Reply{Refused: fmt.Sprintf("sweep %s has already finished: there is nothing to cancel, and its results stay", cmd.ID)}
	}
	m.updateSweepLocked(cmd.ID, func(s *Sweep) { s.Cancelled, s.CancelledIndex = true, m.v.AppliedIndex })
	reply := Reply{Accepted: true}
	var cancelled []*Record
	for _, id := range m.cellsAndChecksLocked(known) {
		record := m.v.Records.Get(Key{Origin: known.Origin, Cell: id})
		if record.Settled != nil {
			reply.Closed = append(reply.Closed, m.closeRepeatsLocked(record)...)
			continue
		}
		if m.wantedLocked(record) {
			continue
		}
		reply.Closed = append(reply.Closed, record.openTasks()...)
		if old := record.InForce(); old != record && !old.Wrong {
			m.revertLocked(record)
			continue
		}
		cancelled = append(cancelled, m.asCancelledLocked(record))
	}
	m.v.Records = m.v.Records.With(cancelled...)
	return reply
}

// asCancelledLocked returns a copy of a record that no sweep wants any more.
func (m *Machine) asCancelledLocked(record *Record) *Record {
	r := *record
	r.Open = nil
	r.dropStandIn()
	r.Settled = &Settlement{State: proto.CellCancelled, Reason: "every sweep that wanted this cell was cancelled",
		Boundary: proto.Boundary{FailBands: []proto.Band{}}, Index: m.v.AppliedIndex, Revision: m.revisionLocked(r.Key)}
	r.LastIndex = m.v.AppliedIndex
	return &r
}

func (m *Machine) cellsAndChecksLocked(sweep *Sweep) []proto.CellID {
	return slices.Concat(sweep.Cells, slices.DeleteFunc(slices.Clone(sweep.Checks), func(id proto.CellID) bool {
		return !m.v.Records.Get(Key{Origin: sweep.Origin, Cell: id}).IsCheck()
	}))
}

// hasWorkLocked reports whether a sweep waits for a cell, a check run or a repeated recording.
func (m *Machine) hasWorkLocked(sweep *Sweep) bool {
	return !sweep.Cancelled && slices.ContainsFunc(m.cellsAndChecksLocked(sweep), func(id proto.CellID) bool {
		record := m.v.Records.Get(Key{Origin: sweep.Origin, Cell: id}).seenBy(sweep)
		return record.Settled == nil || sweep.Missing(record) > 0
	})
}

// wantedLocked reports whether a live sweep wants the record.
func (m *Machine) wantedLocked(record *Record) bool {
	return slices.ContainsFunc(record.Sweeps, func(id proto.MatrixID) bool {
		sweep := m.v.Sweeps[id]
		return !sweep.Cancelled && record.seenBy(sweep) == record && (repeats(sweep.Rollout) == 0 || !record.MustRecord())
	})
}
