package recording

import (
	"encoding/json"
	"maps"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const keyHints = "fleet.trace.hints"

// Hints are facts that the recorder knows and the events do not show. Nil is unknown.
type Hints struct {
	// Retries is PyTorch's num_alloc_retries.
	Retries *int `json:"num_alloc_retries,omitempty"`
	// ColdCompile is whether torch.compile missed its cache.
	ColdCompile *bool `json:"cold_compile,omitempty"`
	// ReadCardMemory is whether the job asked how much memory the GPU has.
	ReadCardMemory *bool `json:"read_card_memory,omitempty"`
	// Optimizers says what the job's optimizers did.
	Optimizers []proto.Optimizer `json:"optimizers,omitempty"`
	// HandledOOMs says that no out-of-memory error reached Python: cuDNN handled them.
	HandledOOMs bool `json:"handled_ooms,omitempty"`
	// Failed says that the job ended with an error, Stopped that it was told to end early.
	Failed  bool `json:"failed,omitempty"`
	Stopped bool `json:"stopped,omitempty"`
	// RefusedCard says that a dry run gave up for lack of memory although its card had refused it nothing,
	// and Adapted that it passed after it had caught an out-of-memory error.
	RefusedCard bool `json:"refused_card,omitempty"`
	Adapted     bool `json:"adapted,omitempty"`
	// Virtual marks a dry run, and Guessed lists what it did not know.
	Virtual bool     `json:"virtual,omitempty"`
	Guessed []string `json:"guessed,omitempty"`
	GuessEffects
	// WorkspaceSizes has the bytes that it guessed for the SmallWorkspaces, by which they are found among the events.
	WorkspaceSizes []int64 `json:"workspace_sizes,omitempty"`
	// OnlySmallWorkspaces says that they are its only SafeGuesses.
	OnlySmallWorkspaces bool `json:"only_small_workspaces,omitempty"`
}

// SetHints stores hints in a trace's metadata.
func SetHints(meta *trace.Meta, h Hints) {
	text, _ := json.Marshal(h) // numbers and booleans always encode
	meta.Extra = maps.Collect(maps.All(meta.Extra))
	meta.Extra[keyHints] = string(text)
}

func readHints(meta trace.Meta) Hints {
	var h Hints
	if json.Unmarshal([]byte(meta.Extra[keyHints]), &h) != nil {
		return Hints{}
	}
	return h
}
