package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// ProvenNeed returns a quota that the cell's own runs show it to need, or 0. Unlike LeastNeed, it takes nothing from a
// memory model, or from a search that may have stopped above the boundary.
func (r *Record) ProvenNeed() (need proto.Bytes) {
	isOwnReplay := r.Prediction != nil && r.Prediction.Program == ""
	if isOwnReplay && r.State() != proto.CellAdaptive {
		need = r.Prediction.Boundary.Boundary
	}
	if failed := r.FailedQuota(); failed > 0 {
		need = max(need, failed+proto.DefaultStep)
	}
	if excess := r.Excess(); excess > 0 && r.Settled != nil {
		need = max(need, r.Settled.Boundary.Boundary+excess)
	}
	return need
}

// Exceeds reports whether the cell's runs show that a cap or reserve formula is too low for its size. The caller
// sees to it that both are for the same job and settings.
func (r *Record) Exceeds(c proto.Coefficients) bool {
	target := proto.TargetReserve
	if r.Cell.QuotaKind == proto.QuotaAllocator {
		target = proto.TargetCap
	}
	if c.Target != target || !c.Domain.Contains(r.Cell.SeqLen, r.Cell.Batch) {
		return false
	}
	return r.ProvenNeed() > c.Bytes(r.Cell.SeqLen, r.Cell.Batch)
}

// IsDraft reports whether the set's cap and reserve are a draft. The set may be nil.
func (s *CoefficientSet) IsDraft() bool {
	return s != nil && s.Models[len(s.Models)-1].LimitModel().Draft // caps and reserves come last
}

// IsFinished reports whether the set has a cap that is not a draft. The set may be nil.
func (s *CoefficientSet) IsFinished() bool {
	return s != nil && slices.ContainsFunc(s.Models, proto.Coefficients.IsLimit) && !s.IsDraft()
}

// IsAbandoned reports whether every sweep that asked for a cell or a check run has been cancelled.
func (v View) IsAbandoned(r *Record) bool {
	askedBy := r.Sweeps
	if r.IsCheck() {
		askedBy = []proto.MatrixID{r.Check.Sweep}
	}
	stillWants := func(id proto.MatrixID) bool { return v.Sweeps[id] == nil || !v.Sweeps[id].Cancelled }
	return len(askedBy) > 0 && !slices.ContainsFunc(askedBy, stillWants)
}
