package proto

import (
	"slices"
	"strings"
)

// These bound what a recording says of its steps.
const (
	MaxStepKinds  = 8
	MaxStepInputs = 12
	MaxInputAxes  = 6
	MaxLoops      = 16
)

// Steps is what a recording shows of the steps of a user's job. It has no kinds if the job has no steps that can be
// told apart.
type Steps struct {
	Kinds []StepKind `json:"kinds,omitempty"`
	// Rises says that the job would take more memory with more steps.
	Rises bool `json:"rises,omitempty"`
	// Loops is set if the memory of one of them rises. Those come first. A recording of release 0.15.0 has none.
	Loops []Loop `json:"loops,omitempty"`
	// Settling is empty for a recording of release 0.15.0 until the leader has looked at its trace.
	Settling Settling `json:"settling,omitempty"`
}

// Loop is one loop of a job, such as that over its prompts, or that over the tokens of a reply.
type Loop struct {
	// Steps is the most that it took in a row.
	Steps int `json:"steps"`
	// Rises says that the job would take more memory if this loop were longer.
	Rises bool `json:"rises,omitempty"`
	// WritesTokens says that its steps are the tokens of a reply. WithPrompt is then as in StepKind.
	WritesTokens bool `json:"writes_tokens,omitempty"`
	WithPrompt   int  `json:"tokens_with_prompt,omitempty"`
}

// AreUneven reports whether the training steps differ in size, or any steps if the job does not train.
func (s Steps) AreUneven() bool {
	trains := slices.ContainsFunc(s.Kinds, func(k StepKind) bool { return k.Trains })
	varies := func(i StepInput) bool { return len(i.Varying) > 0 }
	return slices.ContainsFunc(s.Kinds, func(k StepKind) bool {
		return k.Trains == trains && (k.Differs || slices.ContainsFunc(k.Inputs, varies))
	})
}

// StepKind sums up the steps that begin with one class of module, and that all train or all do not.
type StepKind struct {
	// Module is that class. It is empty for the training of a job without modules, whose inputs are then the bytes
	// that some of its lines allocate.
	Module string `json:"module,omitempty"`
	Trains bool   `json:"trains,omitempty"`
	// Count takes all tokens of one reply for one step.
	Count int `json:"count"`
	// Bytes is what the forward passes of the largest step allocate, or 0 if that is not known.
	Bytes  Bytes       `json:"bytes,omitempty"`
	Inputs []StepInput `json:"inputs,omitempty"`
	// Differs says that the steps differ in their bytes, although they have equal inputs or none.
	Differs bool `json:"differs,omitempty"`
	// Tokens is the length of the longest reply that was generated, and WithPrompt that of prompt and reply.
	Tokens     int `json:"tokens,omitempty"`
	WithPrompt int `json:"tokens_with_prompt,omitempty"`
}

// StepInput is a tensor that the steps of one kind pass to a module.
type StepInput struct {
	// Name is the same in each run of the job: the module's number among those of the steps, a dot and the argument.
	Name      string `json:"name"`
	IsInteger bool   `json:"is_integer,omitempty"`
	// Shape has the largest size of each axis.
	Shape []int `json:"shape"`
	// Varying are the axes whose size differs from step to step, other than by a remainder at the end of the data.
	Varying []int `json:"varying_axes,omitempty"`
}

// IsOfFirstModule reports whether the input is one of the module with which the steps begin.
func (i StepInput) IsOfFirstModule() bool { return strings.HasPrefix(i.Name, "0.") }
