package phasefit

import (
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// loading names the phase before a job's first work.
	loading = "loading"
	// withGradients is how many times its weights a job holds after a backward pass, less a little for buffers.
	withGradients = 1.9
	// leastUpdate is the share of the weights that an optimizer must allocate in one go, for state or temporaries.
	leastUpdate = 0.5
)

// NamePhase says what a job does at its peak, or returns "". A fleet's recordings have no stacks, so only two phases
// can be told, in which nothing that grows with the input comes or goes. weights is 0 if they were not measured.
func NamePhase(peak allocator.Peak, weights proto.Bytes) string {
	if peak.FixedRise > 0 && !peak.IsAfterWork {
		return loading
	}
	hasGradients := float64(peak.Fixed-peak.FixedRise) >= withGradients*float64(weights)
	updatesWeights := float64(peak.FixedRise) >= leastUpdate*float64(weights)
	if weights > 0 && hasGradients && updatesWeights {
		return "optimizer step"
	}
	return ""
}
