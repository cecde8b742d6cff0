package quota

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Order is what a job promises of the order of its inputs. The set is closed.
type Order string

// The orders. An input that is longer than those before it finds their cached blocks
// too small, and splits them so that no allocator retry gives them back.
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
	// KeepResults is how many earlier results stay on the GPU. 0 allows for the last
	// one, as `out = model(x)` keeps it, but for none with EmptyCache.
	KeepResults int
	// EmptyCache is a call of torch.cuda.empty_cache() after each input.
	EmptyCache bool
	// Counts says how often each length occurs; nil is any number of times.
	Counts map[int]int
}

// normalize checks the loop and fills in its order. The error is a *Refusal.
func (l Loop) normalize(batch int) (Loop, error) {
	l.Order = cmp.Or(l.Order, AnyOrder)
	switch {
	case !slices.Contains([]Order{AnyOrder, LongestFirst, ShortestFirst}, l.Order):
		return l, refusef(BadQuestion, "order is %.40q, and must be %s, %s or %s", l.Order, AnyOrder, LongestFirst, ShortestFirst)
	case l.KeepResults < 0 || l.KeepResults > MaxKeptResults:
		return l, refusef(BadQuestion, "keep_results is %d, and must be between 0 and %d: move results off the GPU with .cpu()", l.KeepResults, MaxKeptResults)
	case l.MaxTokens < 0 || l.MaxTokens > maxBatch:
		return l, refusef(BadQuestion, "max_tokens_per_batch is %d, and must be between 0 and %d", l.MaxTokens, maxBatch)
	case l.MaxTokens > 0 && (batch > 1 || l.Order == LongestFirst):
		return l, refusef(BadQuestion, "max_tokens_per_batch sorts shortest first and chooses the batch sizes, as esm-fold does: leave out the order and the batch size")
	case l.MaxTokens > 0:
		l.Order = ShortestFirst
	}
	return l, nil
}

// Stream is what an answer says of a job that works through many inputs in one process.
type Stream struct {
	Shortest int `json:"shortest"`
	Longest  int `json:"longest"`
	// Lengths is how many different ones there are, StandIns how many of them the
	// memory model does not cover, so that a larger input was replayed.
	Lengths  int   `json:"lengths"`
	StandIns int   `json:"stand_ins"`
	Order    Order `json:"order"`
	LoopStyle
	// Orders is how many were replayed and pass at the quota, with Inputs in all and
	// so many allocator retries (Flushes).
	Orders  int `json:"orders"`
	Inputs  int `json:"inputs"`
	Flushes int `json:"flushes"`
	// Alone is the boundary of the largest input in a process of its own.
	Alone proto.Bytes `json:"alone_bytes"`
}

// LoopStyle repeats these fields of a Loop in an answer.
type LoopStyle struct {
	MaxTokens   int  `json:"max_tokens_per_batch,omitempty"`
	KeepResults int  `json:"keep_results,omitempty"`
	EmptyCache  bool `json:"empty_cache,omitempty"`
	// Counted is whether the question said how often each length occurs.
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

// listInputs returns the forward passes of a loop, shortest first. One that the counts
// repeat is listed as often as its results can be on the GPU together.
func (l Loop) listInputs(lengths Lengths, batch int) []allocator.SeriesInput {
	var out []allocator.SeriesInput
	add := func(length, batch, times int) {
		for range min(times, l.KeepResults+2) {
			out = append(out, allocator.SeriesInput{SeqLen: length, Batch: batch})
		}
	}
	open, tokens := 0, 0 // of the batch that is being filled
	for i, length := range lengths {
		left := max(1, l.Counts[length])
		switch {
		case l.MaxTokens == 0:
			add(length, batch, left)
		case l.Counts == nil:
			add(length, largestBatch(lengths[:i+1], l.MaxTokens), 1)
		default:
			joined := min(left, max(0, l.MaxTokens-tokens)/length)
			open, tokens, left = open+joined, tokens+joined*length, left-joined
			if left == 0 {
				continue
			}
			if joined > 0 {
				add(length, open, 1)
			} else if open > 0 {
				add(lengths[i-1], open, 1)
			}
			full := max(1, l.MaxTokens/length)
			add(length, full, (left-1)/full)
			open = (left-1)%full + 1
			tokens = open * length
		}
	}
	if open > 0 {
		add(lengths.longest(), open, 1)
	}
	return out
}

// largestBatch returns the most inputs in a batch that ends with the last length, if
// every length occurs at least once.
func largestBatch(lengths Lengths, tokens int) int {
	most := 1
	for i := len(lengths) - 1; i >= 0 && lengths[i] <= tokens; i-- {
		most = max(most, len(lengths)-1-i+tokens/lengths[i])
		tokens -= lengths[i]
	}
	return most
}
