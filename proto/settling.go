package proto

import "slices"

// Settling says whether a job had trained long enough for its memory to settle when its recording ended. An optimizer
// makes its state after the peak of the first step, so only the steps after that show what the job needs.
type Settling string

const (
	// Settled is also for a job without an optimizer, or whose optimizers keep no state.
	Settled Settling = "settled"
	// Unsettled says that too little training followed the step in which an optimizer last made state.
	Unsettled Settling = "unsettled"
	// NeverStepped says that the job made an optimizer, and ended before its first step.
	NeverStepped Settling = "never_stepped"

	// These two are for a recording whose optimizers nobody watched, and that was judged by its allocations alone.
	SeemsUnsettled Settling = "seems_unsettled"
	NotShown       Settling = "not_shown"
)

// IsKnown reports whether the value is one of the constants.
func (s Settling) IsKnown() bool { return s == Settled || s == NotShown || s.FallsShort() }

// FallsShort reports whether a longer run of the job may need more than its recording.
func (s Settling) FallsShort() bool {
	return slices.Contains([]Settling{Unsettled, NeverStepped, SeemsUnsettled}, s)
}

// Optimizer is what one of a job's optimizers did in a run.
type Optimizer struct {
	HasStepped bool `json:"has_stepped"`
	// MadeState says that one of its steps left more tensors on the GPU than it had held before. The other fields are
	// about the last such step.
	MadeState bool `json:"made_state,omitempty"`
	// Cycle is the number of backward passes that led up to that step. It is above 1 under gradient accumulation.
	Cycle int `json:"cycle,omitempty"`
	// PassesAfter counts the job's backward passes after that step, and StepsAfter the optimizer's own steps.
	PassesAfter int `json:"passes_after,omitempty"`
	StepsAfter  int `json:"steps_after,omitempty"`
}
