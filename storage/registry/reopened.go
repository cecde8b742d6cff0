package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// A sweep reopens a finished cell if it asks for more of it, such as test runs of a predicted boundary. It also reopens
// a check run that has one of its sizes. Neither says anything against the earlier result, so answers and fits go on
// using that until there is a new one. Apply does not depend on this file.

// WithLastResult returns a copy of a reopened record that has its earlier result, together with all of its runs. It
// returns any other record as it is.
func (v View) WithLastResult(r *Record) *Record {
	mayBeReopened := r.Settled == nil || r.State() == proto.CellCancelled
	if !mayBeReopened || r.Recheck != nil {
		return r
	}

	result := r.findLastResult(v.Settlements[r.Key])
	if result == nil {
		return r
	}
	withResult := *r
	withResult.Settled = result
	return &withResult
}

// findLastResult returns the result that a record had before it was reopened, or nil. earlier are all settlements that
// the cell has lost, also those of measurements that were replaced or retracted.
func (r *Record) findLastResult(earlier []*Settlement) *Settlement {
	// Cancelling a sweep that has reopened the cell says nothing against its result either.
	for len(earlier) > 0 && earlier[len(earlier)-1].State == proto.CellCancelled {
		earlier = earlier[:len(earlier)-1]
	}
	if len(earlier) == 0 {
		return nil
	}
	last := earlier[len(earlier)-1]

	if r.RunsBefore == 0 {
		return r.keepPredicted(last)
	}
	isResultOfTheseRuns := func(s *Settlement) bool { return s.hasResult() && s.Index > r.Runs[0].Index }
	if isResultOfTheseRuns(last) {
		return last
	}

	// A check run keeps its own result even if the runs for the sweeps that have joined it have failed.
	if at := slices.IndexFunc(earlier, isResultOfTheseRuns); at >= 0 && r.Check != nil {
		return earlier[at]
	}
	return nil
}

// keepPredicted returns the result of a reopened cell that had been predicted without a run, or nil. Its boundary
// follows the cell's present prediction.
func (r *Record) keepPredicted(last *Settlement) *Settlement {
	wasPredicted := last.State == proto.CellPredicted
	wasJoined := len(r.Sweeps) > 1 && len(r.Earlier) == 0
	if !wasPredicted || !wasJoined {
		return nil
	}
	if p := r.Prediction; p == nil || p.Refused != "" || p.Boundary.Boundary <= 0 {
		return nil
	}

	result := *last
	result.Boundary = r.Prediction.Boundary
	return &result
}

func (s *Settlement) hasResult() bool {
	return s.State != proto.CellCancelled && s.State != proto.CellFailed
}

// IsOpenCheck reports whether the record is a check run that a fit waits for, even if a matrix has its size too.
func (r *Record) IsOpenCheck() bool {
	if r.Check == nil || r.Settled != nil {
		return false
	}
	hasNeverEnded := r.RunsBefore == 0 && len(r.Earlier) == 0
	return r.IsCheck() || hasNeverEnded
}

// IsBeingRemeasured reports whether the record is a matrix's cell that runs again from the start, while its previous
// measurement answers for it.
func (r *Record) IsBeingRemeasured() bool {
	return !r.IsCheck() && r.RunsBefore == 0 && r.InForce() != r
}
