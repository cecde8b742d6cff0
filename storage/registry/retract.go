package registry

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Retract takes results out of the registry, all of them or none. The formulas that rested on them are
// fitted again, or withdrawn if no cell is left. Earlier revisions stay readable.
type Retract struct {
	// Seen is the applied index of the view from which the command was made. If a result or import
	// that it names is newer, it is refused, so a retry cannot take back more than was meant.
	Seen uint64 `json:"seen"`
	// Cells lose their result. One that was measured again gets its previous result back.
	Cells []Key `json:"cells,omitempty"`
	// Rerun are cells that start again. Their present results answer questions until they have new ones.
	Rerun []Key `json:"rerun,omitempty"`
	// Unfinished are cells in work that start again, because the trace store has lost what they rest on. One that has
	// finished since Seen is treated as one of Rerun.
	Unfinished []Key `json:"unfinished,omitempty"`
	// Sweeps are removed, with the cells that no other sweep has.
	Sweeps []proto.MatrixID `json:"sweeps,omitempty"`
	// Imports are groups whose newest imported coefficients are replaced by the ones before, or withdrawn.
	Imports []GroupKey `json:"imports,omitempty"`
	// Programs are families whose memory model is built again.
	Programs []FamilyKey `json:"programs,omitempty"`
	// KeepResults asks for the rules of version 6. Recordings that other sweeps use outlive a removed sweep, and so do
	// increases. Cells that borrowed a retracted recording run again. Wrong results are marked, and never come back.
	KeepResults bool `json:"keep_results,omitempty"`
	// Lost says that the results of Rerun are right, and only their traces are missing.
	Lost bool `json:"lost,omitempty"`
	// Checks are check runs that are deleted.
	Checks []Key `json:"checks,omitempty"`
	// WithLaterRuns asks for the rules of version 11, which takeback.go has.
	WithLaterRuns bool `json:"with_later_runs,omitempty"`
	// Of is the sweep from which Cells are taken back.
	Of proto.MatrixID `json:"of,omitempty"`
	// WithUnfinished extends WithLaterRuns to the reported sizes that are still being measured.
	WithUnfinished bool `json:"with_unfinished,omitempty"`
}

// After returns the view that a command would lead to, and changes nothing.
func (v View) After(cmd Command) (View, Reply) {
	m := &Machine{v: v}
	cmd.Version = cmd.Needs()
	reply := m.Apply(v.AppliedIndex+1, v.AppliedTime, cmd)
	return m.View(), reply
}

func (m *Machine) retractLocked(cmd *Retract) Reply {
	if why := m.refuseRetractLocked(cmd); why != "" {
		return Reply{Refused: why}
	}
	before := m.v.Records
	sweeps := m.v.Sweeps
	m.discardLocked(cmd)
	m.noteRetractedLocked(cmd)
	if cmd.WithLaterRuns {
		m.undoReopeningsLocked(cmd.Sweeps)
	}
	m.reopenVerdictsLocked(before)
	discarded, increases := m.v.Records, m.v.Inventory.Increases
	for _, id := range cmd.Sweeps {
		m.removeSweepLocked(id, cmd.WithLaterRuns)
	}
	if cmd.KeepResults {
		m.v.Inventory.Increases = increases
		m.keepUsedLocked(discarded, cmd.WithLaterRuns)
		m.releaseUnusedLocked()
	}
	if cmd.WithLaterRuns {
		m.takeBackLaterRunsLocked(cmd, View{Records: before, Sweeps: sweeps})
	}
	m.deleteChecksLocked(cmd.Checks)
	if cmd.WithLaterRuns || len(cmd.Checks) > 0 {
		m.deleteModelsLocked(before)
	}
	for _, key := range cmd.Imports {
		m.retractImportLocked(key)
	}
	m.dropUnsupportedLocked(before, cmd.KeepResults && len(cmd.Cells) > 0)
	if len(cmd.Cells)+len(cmd.Sweeps)+len(cmd.Imports)+len(cmd.Checks) > 0 {
		m.v.Removed = m.v.AppliedIndex
	}
	return Reply{Accepted: true}
}

func (m *Machine) refuseRetractLocked(cmd *Retract) string {
	const changed = "%s has changed in the meantime: look at it, and ask again"
	for _, key := range slices.Concat(cmd.Cells, cmd.Rerun) {
		switch record := m.v.Records.Get(key); {
		case record == nil || !cmd.canTakeBack(record):
			return fmt.Sprintf("cell %s has no result", key.Cell)
		case record.Settled.Index > cmd.Seen:
			return fmt.Sprintf(changed, "cell "+key.Cell)
		}
	}
	for _, id := range cmd.Sweeps {
		sweep := m.v.Sweeps[id]
		switch {
		case sweep == nil:
			return fmt.Sprintf("there is no sweep %q", id)
		case sweep.Index > cmd.Seen:
			return fmt.Sprintf(changed, "sweep "+id)
		case m.hasWorkLocked(cmd.withoutDisposableRuns(sweep)):
			return fmt.Sprintf("sweep %s is still running: cancel it first, or wait", id)
		}
	}
	for _, key := range cmd.Imports {
		switch set := m.v.Coefficients[key]; {
		case set == nil || key.Origin != proto.OriginImported:
			return "there are no such imported coefficients"
		case set.Index > cmd.Seen:
			return fmt.Sprintf(changed, "the import")
		}
	}
	return ""
}

// discardLocked throws away the results of Cells and Rerun, the memory models that were built from their
// recordings, and the predictions from either that no run has confirmed.
func (m *Machine) discardLocked(cmd *Retract) {
	unfinished := cmd.listUnfinished(m.v)
	bad := map[proto.Digest]bool{}
	for _, key := range slices.Concat(cmd.Cells, cmd.Rerun, unfinished) {
		for _, run := range m.v.Records.Get(key).Runs {
			if run.Trace != nil {
				bad[run.Trace.Digest] = true
			}
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(m.v.Programs), FamilyKey.Compare) {
		p := m.v.Programs[key]
		if slices.Contains(cmd.Programs, key) || slices.ContainsFunc(p.Inputs, func(d proto.Digest) bool { return bad[d] }) {
			for _, digest := range append(slices.Clip(p.Earlier), p.Digest) {
				bad[digest] = true
			}
			delete(own(m, &m.v.Programs), key)
		}
	}
	delete(bad, "")
	for _, key := range unfinished {
		m.startOverLocked(m.v.Records.Get(key))
	}
	retracted, rerun := setOf(cmd.Cells), setOf(cmd.Rerun)
	for key, record := range m.v.Records.All() {
		p := record.Prediction
		misled := p != nil && (bad[p.Trace] || bad[p.Program])
		switch {
		case retracted[key]:
			m.retractCellLocked(record)
		case rerun[key] || misled && record.Settled != nil && record.Settled.State == proto.CellPredicted:
			m.restartLocked(record, false)
			if cmd.KeepResults && !cmd.Lost {
				m.markWrongLocked(key)
			}
		case misled && cmd.KeepResults && len(cmd.Cells) > 0 && record.borrows() && record.hasResult():
			m.restartLocked(record, false) // test runs confirmed its boundary, but its reserve needs a recording
		case misled && record.Settled == nil:
			m.updateLocked(record, func(r *Record) { r.Prediction = nil })
		}
	}
}

// listUnfinished leaves out those of Unfinished that have been cancelled, or have started over, since Seen. So the same
// command again throws no new run away.
func (cmd *Retract) listUnfinished(v View) []Key {
	return lists.Keep(cmd.Unfinished, func(key Key) bool {
		r := v.Records.Get(key)
		if r == nil || r.State() == proto.CellCancelled {
			return false
		}
		isBorrowed := r.Prediction != nil && r.Recording() == nil
		return isBorrowed || (len(r.Runs) > 0 && r.Runs[0].Index <= cmd.Seen)
	})
}

// startOverLocked throws away the runs and the open tasks of a cell, whether or not it has finished.
func (m *Machine) startOverLocked(record *Record) {
	if record.Settled != nil {
		m.restartLocked(record, false)
		return
	}
	m.updateLocked(record, (*Record).clearResults)
}

func setOf(keys []Key) map[Key]bool {
	set := make(map[Key]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}

func (m *Machine) retractCellLocked(record *Record) {
	for n := len(record.Earlier); n > 0 && record.Resumes(record.Earlier[n-1]); n-- { // these are the same result
		record = new(*record)
		record.Earlier = slices.Clone(record.Earlier[:n-1])
	}
	if len(record.Earlier) > 0 {
		m.revertLocked(record)
		return
	}
	m.reopenLocked(record.Key, record.Settled)
	m.updateLocked(record, func(r *Record) {
		r.clearResults()
		r.Carried = nil
		r.Settled = &Settlement{State: proto.CellCancelled, Reason: "its result was retracted; submit the matrix with --again to measure it anew",
			Boundary: proto.Boundary{FailBands: []proto.Band{}}, Index: m.v.AppliedIndex, Revision: m.revisionLocked(r.Key)}
	})
}

// reopenVerdictsLocked drops the comparisons of sweeps whose records have changed, so that they are made again.
func (m *Machine) reopenVerdictsLocked(before Records) {
	changed := map[proto.MatrixID]bool{}
	for old := range m.v.Records.Since(before) {
		for _, id := range old.Sweeps {
			changed[id] = changed[id] || old.seenBy(m.v.Sweeps[id]) == old
		}
	}
	m.dropVerdictsLocked(changed)
}

// dropVerdictsLocked drops the comparisons in which one of these sweeps takes part.
func (m *Machine) dropVerdictsLocked(sweeps map[proto.MatrixID]bool) {
	for _, id := range slices.Sorted(maps.Keys(m.v.Sweeps)) {
		if verdict := m.v.Sweeps[id].rollout().Verdict; verdict != nil && (sweeps[id] || sweeps[verdict.Base]) {
			m.updateRolloutLocked(id, func(r *proto.Rollout) { r.Verdict = nil })
		}
	}
}

// dropUnsupportedLocked withdraws the formulas and memory models that cannot be made again from the records that are left.
// With retracted, predictions that stand in although their recordings were retracted support nothing.
func (m *Machine) dropUnsupportedLocked(before Records, retracted bool) {
	cohorts, families := map[GroupKey]bool{}, map[FamilyKey]bool{}
	for old, now := range m.v.Records.Since(before) {
		if now == nil || now.Settled != old.Settled && (now.Settled != nil || retracted) || now.IsKept() != old.IsKept() {
			cohorts[AwaitedGroupOf(old)] = true
			for _, key := range FamiliesOf(old.Key.Origin, old.Cell) {
				families[key] = true
			}
		}
	}
	if len(cohorts) == 0 {
		return
	}
	m.v.NoFormulas = nil // the groups that are left are fitted again
	sizes := map[GroupKey]int{}
	for _, record := range m.v.Records.All() {
		for _, key := range FamiliesOf(record.Key.Origin, record.Cell) {
			delete(families, key)
		}
		r := record.InForce()
		if record.IsKept() || retracted && r.Wrong && len(r.Runs) == 0 {
			continue
		}
		if !r.IsCheck() && r.Settled != nil && r.Settled.Boundary.Boundary > 0 {
			sizes[GroupOf(r)]++
		}
	}
	for key := range families {
		delete(own(m, &m.v.Programs), key)
	}
	for _, key := range slices.SortedFunc(maps.Keys(m.v.Coefficients), GroupKey.Compare) {
		models := m.v.Coefficients[key].Models
		cohort, left := AnyTorchKey(models[0]), sizes[key]
		if cohort != key {
			left += sizes[cohort] // cells that were only predicted have no version of torch
		}
		// The planner leaves a fit of an older build as it is, unless it is withdrawn.
		if cohorts[cohort] && (left == 0 || models[len(models)-1].LimitModel().Checked == nil) {
			m.withdrawLocked(key)
		}
	}
}

// withdrawLocked moves a group's coefficients into its history, where pinned revisions find them.
func (m *Machine) withdrawLocked(key GroupKey) {
	set := *m.v.Coefficients[key]
	set.Retracted, m.v.Removed = m.v.AppliedIndex, m.v.AppliedIndex
	own(m, &m.v.History)[key] = append(slices.Clip(m.v.History[key]), &set)
	delete(own(m, &m.v.Coefficients), key)
}

// isDiscardedLocked reports whether no cell or check run holds the run of a task any more.
func (m *Machine) isDiscardedLocked(task proto.TaskID) bool {
	record := m.v.Records.Get(KeyOfTask(task))
	return record == nil || record.IsKept() || !slices.ContainsFunc(record.Runs, func(run Run) bool { return run.Task == task })
}

// retractImportLocked withdraws an import, and makes the one before it the newest revision.
func (m *Machine) retractImportLocked(key GroupKey) {
	if m.v.Coefficients[key] == nil {
		return // it was named twice
	}
	team := m.v.Coefficients[key].Team
	m.withdrawLocked(key)
	history, wrong := m.v.History[key], map[string]bool{}
	for _, set := range slices.Backward(history) {
		models := canonical(set.Models)
		if set.Retracted > 0 {
			wrong[models] = true
		}
		if !wrong[models] {
			own(m, &m.v.Coefficients)[key] = &CoefficientSet{Key: key, Models: set.Models, Evidence: set.Evidence,
				Revision: m.v.nextRevision(key), Index: m.v.AppliedIndex, Fitted: m.v.AppliedTime, Team: team}
			return
		}
	}
}

// Revisions returns every stored revision of a group's coefficients, oldest first. If the group has
// been withdrawn, they are all in its history, and Coefficients lacks the group.
func (v View) Revisions(key GroupKey) []*CoefficientSet {
	if newest := v.Coefficients[key]; newest != nil {
		return append(slices.Clip(v.History[key]), newest)
	}
	return v.History[key]
}

// GroupKeys lists the groups that have or had coefficients, in order.
func (v View) GroupKeys() []GroupKey {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(v.Coefficients)), maps.Keys(v.History))
	slices.SortFunc(keys, GroupKey.Compare)
	return slices.Compact(keys)
}

// withoutDisposableRuns returns a sweep as far as its removal must wait for it. A retraction can give a finished sweep
// new check runs, which no agent may be there for.
func (cmd *Retract) withoutDisposableRuns(sweep *Sweep) *Sweep {
	if !cmd.WithLaterRuns {
		return sweep
	}
	sweep = new(*sweep)
	sweep.Checks = nil
	return sweep
}
