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

// MaxKeptResults is the most results that a Loop may keep.
const MaxKeptResults = 200

// Loop says how a job works through many inputs in one process.
type Loop struct {
	Order Order
	// MaxTokens packs the inputs as esm-fold does: shortest first, into batches of at
	// most so many residues, each padded to its longest input. 0 packs nothing.
	MaxTokens int
	// KeepResults is how many earlier results stay on the GPU. Even 0 allows for the last result, which `out = model(x)`
	// keeps, unless EmptyCache is set.
	KeepResults int
	// EmptyCache means that the job calls torch.cuda.empty_cache() after each input.
	EmptyCache bool
	// Counts says how often each length occurs; nil is any number of times.
	Counts map[int]int
}

// Stream describes the inputs and replays behind an answer for a job that works through many inputs in one process.
type Stream struct {
	Shortest int `json:"shortest"`
	Longest  int `json:"longest"`
	// Lengths counts the different input lengths. StandIns counts the inputs that the memory model does not cover, for
	// which a larger input was replayed.
	Lengths  int   `json:"lengths"`
	StandIns int   `json:"stand_ins"`
	Order    Order `json:"order"`
	LoopStyle
	// Orders counts the input orders that were replayed and fit under the quota. Inputs and Flushes count the forward
	// passes and allocator retries in all of those replays.
	Orders  int `json:"orders"`
	Inputs  int `json:"inputs"`
	Flushes int `json:"flushes"`
	// Alone is the boundary of the largest input in a process of its own.
	Alone proto.Bytes `json:"alone_bytes"`
}

// LoopStyle repeats in an answer how the question's Loop batches inputs, keeps results and empties the cache.
type LoopStyle struct {
	MaxTokens   int  `json:"max_tokens_per_batch,omitempty"`
	KeepResults int  `json:"keep_results,omitempty"`
	EmptyCache  bool `json:"empty_cache,omitempty"`
	// Counted is true if the question said how often each length occurs.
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

// Assumption says what the job must do between its inputs.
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
