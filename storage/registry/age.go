package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// An increase outdates whatever rests on older runs. This file says how old the runs behind a record are.

// HasShownNeed reports whether a run of the measurement has passed, or has run out of memory.
func (r *Record) HasShownNeed() bool { return r.firstTellingRun() != 0 }

// firstTellingRun returns the raft index of the first such run, or 0.
func (r *Record) firstTellingRun() uint64 {
	for i := range r.Runs {
		if verdict := r.Runs[i].Outcome.Verdict(); verdict == proto.VerdictPass || verdict == proto.VerdictFail {
			return r.Runs[i].Index
		}
	}
	return 0
}

// MeasuredSince returns the raft index from which a measurement knows its job: that of its first run or, if it was
// predicted from other cells before that, of the prediction. It is 0 if no answer can come from the measurement.
func (r *Record) MeasuredSince() uint64 {
	hasBoundary := r.Settled != nil && r.Settled.Boundary.Boundary > 0
	isPredicted := r.Settled == nil && r.Prediction != nil && r.Prediction.Refused == ""
	if !hasBoundary && !isPredicted && r.Recording() == nil {
		return 0
	}
	if since := earliest(r.firstTellingRun(), r.BorrowedAt); since != 0 {
		return since
	}
	if r.Settled != nil { // releases before 0.12.0 stored no BorrowedAt
		return r.firstSettled()
	}
	return r.LastIndex
}

// testsSince returns the raft index of the oldest run that a check run has tested or made, or 0.
func (r *Record) testsSince() uint64 { return earliest(r.TestsSince, r.InForce().firstTellingRun()) }

// earliest ignores an index of 0.
func earliest(a, b uint64) uint64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// addIncreaseLocked stores an increase. One that a check of GPUs has shown is stored only when the check has ended. The
// cells that were predicted meanwhile may rest on older runs, so they count as predicted before it.
func (m *Machine) addIncreaseLocked(add Increase) {
	isNew := !slices.ContainsFunc(m.v.Inventory.Increases, add.isSameEvent)
	m.v.Inventory.Increases = m.v.Inventory.Increases.With(add)
	if !isNew || add.Index <= 1 {
		return
	}
	for _, r := range m.v.Records.All() {
		if r.BorrowedAt >= add.Index && (Increases{add}).NewestOf(r.Key.Origin, &r.Cell).Index > 0 {
			m.updateLocked(r, func(r *Record) { r.BorrowedAt = add.Index - 1 })
		}
	}
}
