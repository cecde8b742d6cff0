package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// AddCheck asks for a check run.
type AddCheck struct {
	Cell  proto.Cell  `json:"cell"`
	Check proto.Check `json:"check"`
	// Strategy is predict for a recording that is replayed, and bisect for a run under Check.Cap.
	Strategy proto.Strategy `json:"strategy"`
	// TestsSince is that of the Record.
	TestsSince uint64 `json:"tests_since_index,omitempty"`
	// JoinsCell says that another sweep has a cell of this size, whose runs are to serve as the check run.
	JoinsCell bool `json:"joins_cell,omitempty"`
}

// addChecksLocked makes a record for each check run, and reports whether it made any. It skips cells that are known,
// unless the check run may join them, and sweeps that were cancelled while the formulas were being fitted.
func (m *Machine) addChecksLocked(origin proto.Origin, checks []AddCheck) (added bool) {
	for _, add := range checks {
		cells, ids := canonicalCells([]proto.Cell{add.Cell})
		key, known := Key{Origin: origin, Cell: ids[0]}, m.v.Sweeps[add.Check.Sweep]
		if known == nil || known.Cancelled || known.Origin != origin {
			continue
		}
		if record := m.v.Records.Get(key); record != nil {
			added = m.joinCheckLocked(record, add) || added
			continue
		}
		m.updateSweepLocked(known.ID, func(s *Sweep) { s.Checks = append(slices.Clip(s.Checks), key.Cell) })
		m.v.Records = m.v.Records.With(&Record{Key: key, Cell: cells[0], Search: proto.Search{Strategy: add.Strategy, Certify: proto.CertifyNone},
			Sweeps: []proto.MatrixID{}, Check: &add.Check, TestsSince: add.TestsSince,
			NextRun: 1, LastIndex: m.v.AppliedIndex})
		added = true
	}
	return added
}

// IsCheck reports whether the record is only a check run. It becomes an ordinary cell when a matrix asks for its size.
func (r *Record) IsCheck() bool { return r.Check != nil && len(r.Sweeps) == 0 }

// CountCells returns how many records are cells of a matrix, and not only check runs or kept recordings.
func (v View) CountCells() (n int) {
	for _, r := range v.Records.All() {
		if !r.IsCheck() && !r.IsKept() {
			n++
		}
	}
	return n
}

// FailedQuota returns the largest quota under which a run of the cell ran out of memory, or 0.
// A run without a quota counts with the memory of its card.
func (r *Record) FailedQuota() proto.Bytes { return r.failedQuota(r.FilledCard()) }

func (r *Record) failedQuota(filled *Run) (largest proto.Bytes) {
	for i := range r.Runs {
		if run := &r.Runs[i]; run.Outcome.Verdict() == proto.VerdictFail || run == filled {
			largest = max(largest, cmp.Or(run.Quota, run.Card.Total))
		}
	}
	return largest
}

// FilledCard returns the run that shows that the cell does not fit its card, or nil. That run had no quota and ran
// out of memory, and the cell has failed without a recording. A refusal outside the allocator counts only if a second
// run agrees.
func (r *Record) FilledCard() *Run {
	last := r.lastRefusal()
	if last == nil {
		return nil
	}
	refusals := 0
	for _, run := range r.Runs {
		switch verdict := run.Outcome.Verdict(); {
		case run.Quota == 0 && verdict == proto.VerdictFail:
			return last
		case run.Quota == 0 && verdict == proto.VerdictConfirm:
			refusals++
		}
	}
	if refusals < 2 {
		return nil
	}
	return last
}

// lastRefusal is FilledCard without the need for a second run. Commands before version 10 depend on it.
func (r *Record) lastRefusal() *Run {
	if r.State() != proto.CellFailed || r.Recording() != nil {
		return nil
	}
	for i := len(r.Runs) - 1; i >= 0; i-- {
		run := &r.Runs[i]
		if v := run.Outcome.Verdict(); run.Quota == 0 && (v == proto.VerdictFail || v == proto.VerdictConfirm) {
			return run
		}
	}
	return nil
}

// LeastNeed returns a quota that the cell is known to need at least, or 0. That is its boundary, the boundary
// that a recording shows if a search ended below it, or one step above a quota that failed.
// An upper bound does not count.
func (r *Record) LeastNeed() proto.Bytes {
	switch {
	case r.IsCoarse():
		return r.aboveFailures()
	case r.IsBound():
		return max(r.replayedNeed(), r.aboveFailures())
	}
	return r.statedNeed(r.FilledCard())
}

// statedNeed is LeastNeed with an upper bound taken for the boundary. filled is the run that filled the card, or nil.
// Commands in the log depend on it.
func (r *Record) statedNeed(filled *Run) proto.Bytes {
	need := r.replayedNeed()
	if failed := r.failedQuota(filled); failed > 0 {
		need = max(need, failed+proto.DefaultStep)
	}
	if r.Settled != nil {
		need = max(need, r.Settled.Boundary.Boundary)
	}
	return need
}

// replayedNeed returns the boundary that a recording shows, or 0. A job that adapts can do with less.
func (r *Record) replayedNeed() proto.Bytes {
	p := r.Prediction
	if p == nil || p.Program != "" || r.State() == proto.CellAdaptive {
		return 0
	}
	return p.Boundary.Boundary
}

// aboveFailures returns the smallest quota above all that have failed, or 0 if none has.
func (r *Record) aboveFailures() proto.Bytes {
	failed := r.FailedQuota()
	if failed == 0 {
		return 0
	}
	return failed + proto.DefaultStep
}

// Tested reports whether the record is a finished check run that showed whether the fleet's answer was enough.
func (r *Record) Tested() bool {
	return r.Check != nil && r.Settled != nil && (r.Settled.State == proto.CellPredicted || r.LeastNeed() > 0)
}

// Missed reports whether the record is a check run that needed more than the fleet had said.
func (r *Record) Missed() bool { return r.Tested() && r.LeastNeed() > r.Check.Cap }

// CheckProgress counts the check runs of a sweep. It also returns the unfinished ones by GPU and driver.
func (v View) CheckProgress(sweep *Sweep) (p proto.CheckProgress, left []StackCells) {
	for _, id := range sweep.Checks {
		r := v.Records.Get(Key{Origin: sweep.Origin, Cell: id})
		switch {
		case r == nil: // retracted
		case r.IsOpenCheck():
			p.Left++
			at := slices.IndexFunc(left, func(s StackCells) bool { return s.GPU == r.Cell.GPU && s.Driver == r.Cell.Driver })
			if at < 0 {
				at, left = len(left), append(left, StackCells{GPU: r.Cell.GPU, Driver: r.Cell.Driver})
			}
			left[at].Cells++
		case r.Missed():
			p.Runs++
			p.Misses++
		case r.State() == proto.CellFailed && !r.Tested():
			p.Runs++
			p.Unusable++
		case r.State() != proto.CellCancelled:
			p.Runs++
		}
	}
	return p, left
}
