package formula

import "fmt"

// Split is the fit of where a job's memory goes: weights, a fixed overhead and activations. It has neither
// fragmentation nor margins, so it is too low as a limit. Size jobs with Formula.Bytes.
type Split struct {
	// Weights is in bytes, like all amounts here. Unless WeightsMeasured is set, it includes all other fixed memory
	// inside PyTorch's allocator.
	Weights         int64 `json:"weights_bytes"`
	WeightsMeasured bool  `json:"weights_measured"`
	// Overhead is the fixed overhead: Context and Workspaces together. A formula's term "fixed" is another amount,
	// which has the weights and lacks the context.
	Overhead   int64 `json:"overhead_bytes"`
	Context    int64 `json:"context_bytes"`
	Workspaces int64 `json:"workspaces_bytes"`
	// Activations are the terms that grow with the input.
	Activations []Term `json:"activations"`
	// ResidualMaxRel is the fit's worst error within Domain, as a share of the peak.
	ResidualMaxRel float64 `json:"residual_max_rel"`
	Domain         Domain  `json:"domain"`
}

// ActivationBytes evaluates the activations, rounded up. It fails with ErrOutsideDomain.
func (s Split) ActivationBytes(seqLen, batch int) (int64, error) {
	if !s.Domain.contains(seqLen, batch) {
		return 0, fmt.Errorf("length %d at batch %d is %w (the fit has %s)",
			seqLen, batch, ErrOutsideDomain, s.Domain.describe())
	}
	return sumTerms(s.Activations, float64(seqLen), float64(batch)), nil
}

// Bytes adds up the weights, the fixed overhead and the activations. It fails with ErrOutsideDomain.
func (s Split) Bytes(seqLen, batch int) (int64, error) {
	activations, err := s.ActivationBytes(seqLen, batch)
	if err != nil {
		return 0, err
	}
	return s.Weights + s.Overhead + activations, nil
}
