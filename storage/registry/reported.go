package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// The triggers of the sweeps that measure a single size, outside any matrix.
const (
	// TriggerReport is for a size at which jobs have reported that they need more.
	TriggerReport proto.TriggerKind = "report"
	// TriggerUse is for a size that jobs use, and whose quota a run would lower.
	TriggerUse proto.TriggerKind = "use"
	// TriggerQuestion is for a size that somebody has asked about with --measure.
	TriggerQuestion proto.TriggerKind = "question"
)

// ReportedSize is what such a sweep holds beside its one cell. It outlives the reports.
type ReportedSize struct {
	// Limit is what the fleet had answered, or 0 if nothing. A cell that needs more is a miss.
	Limit proto.Bytes `json:"limit_bytes,omitempty"`
	// Automatic says that the sweep counts towards its policy's daily limit.
	Automatic bool `json:"automatic,omitempty"`
	// Ended is the raft index at which the leader saw the sweep's end, or 0. Missed is what it found then.
	Ended  uint64 `json:"ended_index,omitempty"`
	Missed bool   `json:"missed,omitempty"`
	// Answers are those for this size and for some around it. They stay only after a miss, for its rollout report.
	Answers []AnswerChange `json:"answers,omitempty"`
	// Compared says that the answers after the miss have been filled in.
	Compared bool `json:"compared,omitempty"`
}

// AnswerChange is the fleet's answer for one size before and after a miss.
type AnswerChange struct {
	SeqLen int    `json:"seq_len"`
	Batch  int    `json:"batch"`
	Before Answer `json:"before"`
	After  Answer `json:"after,omitzero"`
}

// Answer has the amounts of a quota. It is zero if the fleet gave none.
type Answer struct {
	Boundary proto.Bytes `json:"boundary_bytes"`
	Cap      proto.Bytes `json:"cap_bytes"`
	Reserve  proto.Bytes `json:"reserve_bytes"`
	// Card is the usable memory of the GPU.
	Card proto.Bytes `json:"card_bytes"`
}

// SetReportedSize replaces the ReportedSize of a sweep that has one.
type SetReportedSize struct {
	Sweep proto.MatrixID `json:"sweep"`
	Size  ReportedSize   `json:"size"`
}

// IsForReport reports whether the sweep measures a single size, with any of the three triggers. It may be nil.
func (s *Sweep) IsForReport() bool { return s != nil && s.Reported != nil }

// HasTrigger reports whether a sweep was started for one of some reasons.
func (s *Sweep) HasTrigger(kinds ...proto.TriggerKind) bool { return s.Rollout.HasTrigger(kinds...) }

func hasAskedSize(c Command) bool {
	isAsked := func(add *AddSweep) bool { return add != nil && add.Rollout.HasTrigger(TriggerQuestion) }
	return isAsked(c.AddSweep) || isAsked(c.jobs().Sweep)
}

// ListReportSweeps returns the sweeps of reported sizes, the oldest first.
func (v View) ListReportSweeps() (sweeps []*Sweep) {
	for _, sweep := range v.Sweeps {
		if sweep.IsForReport() {
			sweeps = append(sweeps, sweep)
		}
	}
	slices.SortFunc(sweeps, func(a, b *Sweep) int { return cmp.Compare(a.Index, b.Index) })
	return sweeps
}

// ReportedRecord returns the one cell of a reported size's sweep, with its newest measurement.
func (v View) ReportedRecord(sweep *Sweep) *Record {
	return v.Records.Get(Key{Origin: sweep.Origin, Cell: sweep.Cells[0]})
}

// IsOnlyReported reports whether a cell was measured for jobs' reports, and no matrix has asked for it.
func (v View) IsOnlyReported(r *Record) bool {
	isOther := func(id proto.MatrixID) bool { return !v.Sweeps[id].IsForReport() }
	return len(r.Sweeps) > 0 && !slices.ContainsFunc(r.Sweeps, isOther)
}

// HasMatrixOf reports whether a matrix has asked for a cell. The record may be nil.
func (v View) HasMatrixOf(r *Record) bool {
	return r != nil && len(r.Sweeps) > 0 && !v.IsOnlyReported(r)
}

// HasVersionOf reports whether a GPU of a cell's model and driver may still have its version of the job.
func (v View) HasVersionOf(r *Record) bool {
	for id, gpu := range v.Inventory.GPUs {
		isOnPool := gpu.Stack.Pool(gpu.Origin) == proto.PoolOf(r.Key.Origin, r.Cell.GPU, r.Cell.Driver)
		if isOnPool && v.JobOn(id, r.Cell.Workload).Workload.Equal(r.Cell.Workload) {
			return true
		}
	}
	return false
}

// WithoutRunsOfNextVersions returns the view without the runs for reports that showed a sweep's version of its job to
// be over, as when its weights were replaced. They were stored with its cells before that was known, and would hide the
// change from a comparison with the next version. It reports whether there were any.
func (v View) WithoutRunsOfNextVersions(of *Sweep) (_ View, hasChanged bool) {
	for _, sweep := range slices.Backward(v.ListReportSweeps()) {
		record := v.ReportedRecord(sweep)
		isLaterMiss := sweep.Reported.Missed && repeats(sweep.Rollout) > 0 && sweep.Index > of.Index
		if !isLaterMiss || !slices.Contains(record.Sweeps, of.ID) || v.HasVersionOf(record) {
			continue
		}
		earlier := *record
		earlier.Runs = lists.Keep(record.Runs, func(run Run) bool { return run.Index < sweep.Index })
		v.Records = v.Records.With(&earlier)
		hasChanged = true
	}
	return v, hasChanged
}

func (m *Machine) setReportedSizesLocked(sizes []SetReportedSize) {
	for _, set := range sizes {
		if m.v.Sweeps[set.Sweep].IsForReport() {
			m.updateSweepLocked(set.Sweep, func(s *Sweep) { s.Reported = &set.Size })
		}
	}
}

// jobOnPool is one version of a job on one GPU model and driver.
type jobOnPool struct {
	pool    proto.Pool
	job     proto.JobID
	version string
}

func jobOnPoolOf(r *Record) jobOnPool {
	w := r.Cell.Workload
	return jobOnPool{proto.PoolOf(r.Key.Origin, r.Cell.GPU, r.Cell.Driver), w.JobID(r.Key.Origin), w.JobVersion()}
}

// remeasureReportedLocked restarts the reported cells in the groups of a matrix's cells, since they are as old.
func (m *Machine) remeasureReportedLocked(origin proto.Origin, ids []proto.CellID) {
	groups := map[GroupKey]bool{}
	for _, id := range ids {
		if record := m.v.Records.Get(Key{Origin: origin, Cell: id}); record != nil && !m.v.IsOnlyReported(record) {
			groups[AwaitedGroupOf(record)] = true
		}
	}
	for _, sweep := range m.v.ListReportSweeps() {
		record := m.v.ReportedRecord(sweep)
		if m.v.IsOnlyReported(record) && record.hasResult() && groups[AwaitedGroupOf(record)] {
			m.restartLocked(record, false)
		}
	}
}

// removeLoneReportSweepsLocked removes the sweeps of reported sizes whose job no matrix has any more. A size that was
// asked for may have parameters that no matrix ever had, so it stays until the last matrix of its workload is removed.
// removed is a cell of the matrix that just was.
func (m *Machine) removeLoneReportSweepsLocked(removed *Record) {
	sweeps := m.v.ListReportSweeps()
	if len(sweeps) == 0 {
		return
	}
	isOfWorkload := func(r *Record) bool {
		return r.Key.Origin == removed.Key.Origin && r.Cell.Workload.Name == removed.Cell.Workload.Name
	}

	hasMatrix := map[jobOnPool]bool{}
	workloadHasMatrix := false
	isOfMatrix := func(id proto.MatrixID) bool { return m.v.Sweeps[id] != nil && !m.v.Sweeps[id].IsForReport() }
	for _, record := range m.v.Records.All() {
		if slices.ContainsFunc(record.Sweeps, isOfMatrix) {
			hasMatrix[jobOnPoolOf(record)] = true
			workloadHasMatrix = workloadHasMatrix || isOfWorkload(record)
		}
	}

	for _, sweep := range sweeps {
		record := m.v.ReportedRecord(sweep)
		isLone := !hasMatrix[jobOnPoolOf(record)]
		if sweep.HasTrigger(TriggerQuestion) {
			isLone = isOfWorkload(record) && !workloadHasMatrix
		}
		if isLone {
			m.removeSweepLocked(sweep.ID, false)
		}
	}
}
