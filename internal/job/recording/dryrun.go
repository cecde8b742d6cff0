package recording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// DryRun is what the advice on a recording from a virtual GPU adds.
type DryRun struct {
	Virtual bool     `json:"virtual,omitempty"`
	Guessed []string `json:"guessed,omitempty"`
	// Estimate takes the place of the cap if anything was guessed. It is what the job may
	// need of the GPU, the CUDA context included, and no safe limit.
	Estimate proto.Bytes `json:"estimate_bytes,omitempty"`
}

// Guessed lists what a dry run did not know.
func (r *Run) Guessed() []string { return r.hints.Guessed }

// markDryRun withdraws the cap of a dry run that guessed.
func (r *Run) markDryRun(a *Advice) {
	a.Virtual, a.Guessed = r.hints.Virtual, r.hints.Guessed
	switch {
	case len(a.Guessed) > 0 && a.Cap > 0:
		outside, _ := r.Meta.OutsideAllocator()
		a.Estimate, a.Result, a.Evidence = roundUp(a.Cap+outside), sizing.Result{}, sizing.Evidence{}
		a.Warnings = append(a.Warnings, fmt.Sprintf("this dry run on a virtual %s had to guess, so its amounts are estimates and no cap is known to be safe", r.Meta.Stack.GPU))
	case a.Virtual:
		a.Warnings = append(a.Warnings, fmt.Sprintf("this is a dry run on a virtual %s, whose CUDA context is taken from a table", r.Meta.Stack.GPU))
	}
}
