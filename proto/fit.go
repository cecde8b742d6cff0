package proto

// Fit says where a job's memory goes. The peak of its tensors is the largest of some phases, each a sum of terms. It
// counts the bytes that tensors request, without rounding, fragmentation or margins, so it is too low as a limit.
type Fit struct {
	// Weights is what the job's parameters and buffers hold on the GPU, or 0 if that was not measured.
	Weights Bytes `json:"weights_bytes,omitempty"`
	// Context is the memory outside the allocator, as the reserve counts it, or 0 if that is not known.
	Context Bytes `json:"context_bytes,omitempty"`
	// MaxError is the worst error at the fitted sizes, as a share of the tensors' peak.
	MaxError float64 `json:"max_error"`
	// RunsOnly says that no memory model is sure of the peaks between the runs, so that the error there is not known.
	RunsOnly bool    `json:"runs_only,omitempty"`
	Domain   Domain  `json:"domain"`
	Phases   []Phase `json:"phases"`
	// AddSize is set if the swept sizes cannot tell overhead from activations. It is the size to sweep next.
	AddSize *InputSize `json:"add_size,omitempty"`
}

// InputSize is a length and a batch size.
type InputSize struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
}

// Phase is the memory of all tensors at one moment of a run. Its constant includes the weights.
type Phase struct {
	// Name is empty unless the recordings show what the job does at that moment.
	Name  string      `json:"name,omitempty"`
	Terms []PhaseTerm `json:"terms"`
}

// PhaseTerm is Bytes * B^BatchPower * floor(L / LengthStep)^LengthPower, for a batch size B and a length L.
// A LengthStep of 0 stands for 1.
type PhaseTerm struct {
	Bytes       float64 `json:"bytes"`
	BatchPower  int     `json:"batch_power,omitempty"`
	LengthPower int     `json:"length_power,omitempty"`
	LengthStep  int     `json:"length_step,omitempty"`
}

// IsConstant reports whether the term is the same at every size.
func (t PhaseTerm) IsConstant() bool { return t.BatchPower == 0 && t.LengthPower == 0 }

// At returns the term's bytes at a size.
func (t PhaseTerm) At(seqLen, batch int) float64 {
	bytes := t.Bytes
	for range t.BatchPower {
		bytes *= float64(batch)
	}
	for range t.LengthPower {
		bytes *= float64(seqLen / max(1, t.LengthStep))
	}
	return bytes
}

// At returns the phase's bytes at a size.
func (p Phase) At(seqLen, batch int) (bytes float64) {
	for _, term := range p.Terms {
		bytes += term.At(seqLen, batch)
	}
	return bytes
}

// Fixed returns the bytes of the phase that do not grow with the input.
func (p Phase) Fixed() Bytes { return Bytes(p.At(0, 0)) }

// Peak returns the bytes of the largest phase at a size, and its index. It does not check the domain.
func (f Fit) Peak(seqLen, batch int) (bytes float64, phase int) {
	for i, p := range f.Phases {
		if amount := p.At(seqLen, batch); amount > bytes {
			bytes = amount
			phase = i
		}
	}
	return bytes, phase
}
