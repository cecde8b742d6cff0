package formula

import (
	"fmt"
	"math"
)

// Fit says where a job's memory goes. The peak of its tensors is the largest of the phases. It has no rounding of
// blocks, no fragmentation and no margins, so it is too low as a limit. Size jobs with Formula.Bytes.
type Fit struct {
	// Weights is the bytes of the job's parameters and buffers on the GPU, or 0 if they were not measured.
	Weights int64 `json:"weights_bytes,omitempty"`
	// Context is the bytes outside PyTorch's allocator, or 0 if they are not known.
	Context int64 `json:"context_bytes,omitempty"`
	// MaxError is the worst error at the fitted sizes, as a share of the tensors' peak.
	MaxError float64 `json:"max_error"`
	// RunsOnly says that the error is known only at the sizes that ran.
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

// TensorBytes returns the largest phase, rounded up. It fails with ErrOutsideDomain.
func (f Fit) TensorBytes(seqLen, batch int) (int64, error) {
	if !f.Domain.contains(seqLen, batch) {
		return 0, fmt.Errorf("length %d at batch %d is %w (the fit has %s)",
			seqLen, batch, ErrOutsideDomain, f.Domain.describe())
	}
	largest := 0.0
	for _, phase := range f.Phases {
		largest = max(largest, phase.sum(seqLen, batch))
	}
	return int64(math.Ceil(min(largest, 1<<62))), nil
}

// Bytes adds the CUDA context to TensorBytes. It fails with ErrOutsideDomain.
func (f Fit) Bytes(seqLen, batch int) (int64, error) {
	tensors, err := f.TensorBytes(seqLen, batch)
	if err != nil {
		return 0, err
	}
	return tensors + f.Context, nil
}

func (p Phase) sum(seqLen, batch int) (bytes float64) {
	for _, term := range p.Terms {
		steps := seqLen / max(1, term.LengthStep)
		variable := math.Pow(float64(batch), float64(term.BatchPower))
		variable *= math.Pow(float64(steps), float64(term.LengthPower))
		bytes += float64(term.Bytes * variable) // the conversion forbids a fused multiply-add, so all machines agree
	}
	return bytes
}
