package registry

import (
	"maps"

	"github.com/oomfleet/oomfleet/proto"
)

// IsCoarse reports whether the cell is predicted and searched in steps that are larger than the allocator's own.
func (r *Record) IsCoarse() bool { return r.Cell.Step > proto.DefaultStep }

// IsBound reports whether the cell's boundary says only what it needs at most. That is so if its steps are coarse, or
// if its search ended with a pass at quota.min.
func (r *Record) IsBound() bool {
	if r.IsCoarse() {
		return true
	}
	wasSearched := r.isConfirmed() && r.Settled.State != proto.CellCertified
	return wasSearched && r.Settled.Boundary.Boundary <= r.Search.Min.RoundUp(proto.DefaultStep)
}

// Supersedes reports whether r makes another record's boundary useless: both measured the same job at the same size,
// and test runs confirmed r's boundary in finer steps. The other's failed runs still count.
func (r *Record) Supersedes(coarse *Record) bool {
	if r.Cell.Step >= coarse.Cell.Step || !r.isConfirmed() {
		return false
	}
	sameSize := r.Cell.SeqLen == coarse.Cell.SeqLen && r.Cell.Batch == coarse.Cell.Batch
	sameSettings := r.Cell.QuotaKind == coarse.Cell.QuotaKind && maps.Equal(r.Cell.Env, coarse.Cell.Env)
	if !sameSize || !sameSettings {
		return false
	}
	// A cell that was only predicted has no version of torch.
	if GroupOf(coarse) != GroupOf(r) && GroupOf(coarse) != AwaitedGroupOf(r) {
		return false
	}
	// A run that failed at or above r's boundary shows that the job has come to need more.
	return coarse.FailedQuota() < r.Settled.Boundary.Boundary
}

// isConfirmed reports whether the record's boundary was found by test runs.
func (r *Record) isConfirmed() bool {
	if r.Settled == nil || r.Settled.Boundary.Boundary == 0 {
		return false
	}
	state := r.Settled.State
	return state == proto.CellCertified || state == proto.CellBisected || state == proto.CellAdaptive
}
