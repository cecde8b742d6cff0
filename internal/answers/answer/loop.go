package answer

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// Order says how a job sorts its inputs.
type Order string

// The orders of inputs. The order matters because an input that is longer than earlier ones cannot reuse their cached
// blocks, which fragments the cache.
const (
	AnyOrder      Order = "any"
	LongestFirst  Order = "longest-first"
	ShortestFirst Order = "shortest-first"
)

// MaxKeptResults is the largest number of earlier outputs that a job may say it keeps on the GPU.
const MaxKeptResults = 200

// Loop says how a job works through many inputs in one process.
type Loop struct {
	Order Order
	// MaxTokens, if not 0, batches the inputs as the esm-fold command does: shortest first, with at most MaxTokens
	// residues in a batch, and each batch padded to its longest input.
	MaxTokens int
	// KeepResults is how many earlier outputs stay on the GPU. Unless EmptyCache is set, 0 still leaves room for the last
	// output, which `out = model(x)` keeps alive during the next forward pass.
	KeepResults int
	// EmptyCache means that the job calls torch.cuda.empty_cache() after each input.
	EmptyCache bool
	// Counts maps each sequence length to its number of inputs. If nil, each length may occur any number of times.
	Counts map[int]int
}

// Stream describes a job that processes many inputs in one process, and the simulations that sized its memory.
type Stream struct {
	Shortest int `json:"shortest"`
	Longest  int `json:"longest"`
	// Lengths counts the different sequence lengths. StandIns counts the inputs whose size could not be predicted, so that
	// a larger input was simulated in their place.
	Lengths  int   `json:"lengths"`
	StandIns int   `json:"stand_ins"`
	Order    Order `json:"order"`
	LoopStyle
	// Orders counts the input orders that were simulated and fit under the memory limit. Inputs and Flushes count the
	// forward passes and the allocator's retries in all of those simulations.
	Orders  int `json:"orders"`
	Inputs  int `json:"inputs"`
	Flushes int `json:"flushes"`
	// Alone is the memory, before safety margins, that the largest input needs in a fresh process.
	Alone proto.Bytes `json:"alone_bytes"`
}

// LoopStyle says how a job batches its inputs, how many outputs it keeps, and whether it calls empty_cache().
type LoopStyle struct {
	MaxTokens   int  `json:"max_tokens_per_batch,omitempty"`
	KeepResults int  `json:"keep_results,omitempty"`
	EmptyCache  bool `json:"empty_cache,omitempty"`
	// Counted is true if the user said how many inputs there are of each sequence length.
	Counted bool `json:"counted,omitempty"`
}

// Describe says what the inputs are, like "lengths 60 to 384 in one process, in any order".
func (s *Stream) Describe() string {
	if s.Lengths == 1 {
		return fmt.Sprintf("many inputs of length %d in one process", s.Longest)
	}
	order := strings.ReplaceAll(string(s.Order), "-", " ")
	if s.Order == AnyOrder {
		order = "in any order"
	}
	return fmt.Sprintf("lengths %d to %d in one process, %s", s.Shortest, s.Longest, order)
}

// Assumption says what the job must do between inputs for the memory limit to hold, such as freeing its outputs.
func (s *Stream) Assumption() string {
	text := "only the last result stays on the GPU"
	switch {
	case s.KeepResults > 1:
		text = fmt.Sprintf("at most %d earlier results stay on the GPU", s.KeepResults)
	case s.KeepResults == 0 && s.EmptyCache:
		text = "each result is deleted or moved off the GPU"
	}
	if s.EmptyCache {
		text += ", then torch.cuda.empty_cache() is called"
	}
	if s.MaxTokens > 0 && !s.Counted && s.Lengths > 1 {
		text += "; every length occurs (gaps pad batches more, so ask with your file)"
	}
	return text
}
