package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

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
