package answer

import (
	"maps"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// worthARunPart says that a run is worth its cost if it would lower a quota by a tenth.
const worthARunPart = 10

// Measuring is the advice to have the fleet measure the size that was asked about.
type Measuring struct {
	// Command asks the same question, and has it measured first.
	Command string `json:"command"`
	// Saving is about by how much that would lower a trusted quota. It is 0 for one that is not trusted, and if
	// the quota is that of a larger upper limit, since only a run can tell what the smaller one saves.
	Saving proto.Bytes `json:"saving_bytes,omitempty"`
}

// WayToMeasure returns that advice for a refusal.
func WayToMeasure(command string) WayOut {
	return WayOut{Advice: "to have the fleet measure it, run:", Command: command}
}

// FindMeasuring returns that advice from an answer about one size, or nil.
func FindMeasuring(document any) *Measuring {
	switch d := document.(type) {
	case Recommendation:
		return d.Advice.Measure
	case Replicas:
		return d.At.Advice.Measure
	}
	return nil
}

// EstimateSavingOfRun returns the part of the quota that is there only because its size has not been tested.
func (r Recommendation) EstimateSavingOfRun() (saving proto.Bytes) {
	if r.HasReason(warning.AtMost) { // the search has stopped somewhere within a step of the boundary
		saving = r.Step - proto.DefaultStep
	}
	if r.Basis == BasisBoundary {
		return saving
	}

	if r.IsFromFittedCurve() {
		saving += max(0, r.Boundary-r.Predicted)
	}
	margins := sizing.Margins(r.Margins)
	return saving + margins.Total(sizing.Addresses) + margins.Total(sizing.Fragmentation) +
		margins.Total(sizing.FailedRun)
}

// IsOfLargerLimit reports whether the answer is that of a larger value of an upper limit than was asked for.
func (r Recommendation) IsOfLargerLimit() bool { return !maps.Equal(r.SweptParams(), r.Params) }

// IsWorthARun reports whether a run of the answer's size would lower its quota by a tenth. It is false for a size that
// is too large for the card even then.
func (r Recommendation) IsWorthARun() bool {
	saving := r.EstimateSavingOfRun()
	mayFit := r.CardTotal == 0 || r.Total()-saving <= r.CardTotal
	return saving > 0 && saving*worthARunPart >= r.Quota && mayFit
}
