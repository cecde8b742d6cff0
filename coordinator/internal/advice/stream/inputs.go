package stream

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// normalizeLoop validates how a job iterates over its inputs, and fills in their order. Errors are *answer.Refusal.
func normalizeLoop(l answer.Loop, batch int) (answer.Loop, error) {
	l.Order = cmp.Or(l.Order, answer.AnyOrder)
	switch {
	case !slices.Contains([]answer.Order{answer.AnyOrder, answer.LongestFirst, answer.ShortestFirst}, l.Order):
		return l, answer.Refusef(answer.BadQuestion, "order is %.40q, and must be %s, %s or %s", l.Order, answer.AnyOrder, answer.LongestFirst, answer.ShortestFirst)
	case l.KeepResults < 0 || l.KeepResults > answer.MaxKeptResults:
		return l, answer.Refusef(answer.BadQuestion, "the number of kept results is %d, and must be between 0 and "+
			"%d: move results off the GPU with .cpu()", l.KeepResults, answer.MaxKeptResults)
	case l.MaxTokens < 0 || l.MaxTokens > answer.MaxBatch:
		return l, answer.Refusef(answer.BadQuestion,
			"the limit on tokens per batch is %d, and must be between 0 and %d", l.MaxTokens, answer.MaxBatch)
	case l.MaxTokens > 0 && (batch > 1 || l.Order == answer.LongestFirst):
		return l, answer.Refusef(answer.BadQuestion, "a limit on tokens per batch sorts shortest first and chooses "+
			"the batch sizes, as esm-fold does: leave out the order and the batch size")
	case l.MaxTokens > 0:
		l.Order = answer.ShortestFirst
	}
	return l, nil
}

// listInputs returns the length and batch size of each of a job's forward passes, shortest first. A repeated input is
// listed only often enough to fill the GPU with all the outputs that the job keeps.
func listInputs(l answer.Loop, lengths answer.Lengths, batch int) []allocator.SeriesInput {
	var out []allocator.SeriesInput
	add := func(length, batch, times int) {
		for range min(times, l.KeepResults+2) {
			out = append(out, allocator.SeriesInput{SeqLen: length, Batch: batch})
		}
	}
	open, tokens := 0, 0 // the inputs and tokens in the batch that is being filled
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
		add(lengths.Longest(), open, 1)
	}
	return out
}

// largestBatch returns the most inputs that one batch can hold when a job sorts its inputs by length and fills each
// batch up to a number of tokens. It considers the batch with the longest input.
func largestBatch(lengths answer.Lengths, tokens int) int {
	most := 1
	for i := len(lengths) - 1; i >= 0 && lengths[i] <= tokens; i-- {
		most = max(most, len(lengths)-1-i+tokens/lengths[i])
		tokens -= lengths[i]
	}
	return most
}
