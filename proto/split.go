package proto

// Split says where a group's memory goes: weights + overhead + activations. It is a Fit of one phase in an
// older form, so it has no fragmentation and no margins, and is too low as a limit. It is no part of a formula's terms.
type Split struct {
	// Weights is what the model's parameters and buffers hold. Unless WeightsMeasured is set, as for a command, it also
	// has all other fixed memory inside the allocator.
	Weights         Bytes `json:"weights_bytes"`
	WeightsMeasured bool  `json:"weights_measured"`
	// Overhead is the fixed memory on top of Weights: the sum of Context and Workspaces.
	Overhead   Bytes `json:"overhead_bytes"`
	Context    Bytes `json:"context_bytes"`
	Workspaces Bytes `json:"workspaces_bytes"`
	// Activations are the terms that grow with the input.
	Activations []Term `json:"activations"`
	// ResidualMaxRel is the fit's worst error within Domain, as a share of the allocated peak. If Fit.RunsOnly is set,
	// the error between the runs is not known.
	ResidualMaxRel float64 `json:"residual_max_rel"`
	Domain         Domain  `json:"domain"`
}
