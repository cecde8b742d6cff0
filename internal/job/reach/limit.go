package reach

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Limit is an upper limit of a job that generates. It may be the number of tokens that the job writes.
type Limit struct {
	Value int
	// IsOfTokens says that its name speaks of those.
	IsOfTokens bool
	// Others are the values of the job's other upper limits. They may include this one.
	Others []int
}

// FindEarlyStop returns the most tokens that a cell's recordings have written in one reply. stopsEarly says that none
// of them has reached the limit, and that nothing shows it to be a limit on something else.
func (l Limit) FindEarlyStop(cell Cell) (tokens int, stopsEarly bool) {
	stopsEarly = len(cell.Recordings) > 0
	for _, steps := range cell.Recordings {
		for _, k := range steps.Kinds {
			tokens = max(tokens, k.Tokens)
			if Writes(k.Tokens, l.Value) || l.isOfWholeText(k) || l.isOfOtherThing(k, cell) {
				stopsEarly = false
			}
		}
	}
	return tokens, stopsEarly
}

// Writes reports whether a reply that was counted with some tokens has a wanted number. The step that reads the prompt
// may not have been counted with the others.
func Writes(counted, wanted int) bool { return counted > 0 && counted+1 >= wanted }

// isOfWholeText reports whether prompt and reply together have reached the limit, as with max_length in transformers.
// A prompt that is about as long as the limit by itself says nothing.
func (l Limit) isOfWholeText(k proto.StepKind) bool {
	return Generates(k) && isNear(k.WithPrompt, l.Value)
}

// isOfOtherThing reports whether the limit seems not to count the tokens of a reply: the reply has run to another
// limit, or this one is the number of steps, or a size of their inputs that the cell's own size does not explain.
func (l Limit) isOfOtherThing(k proto.StepKind, cell Cell) bool {
	if l.IsOfTokens {
		return false
	}
	isInputSize := func(input proto.StepInput) bool { return slices.Contains(input.Shape, l.Value) }
	isCellSize := l.Value == cell.SeqLen || l.Value == cell.Batch
	endsAtOther := Generates(k) && slices.Contains(l.Others, k.Tokens)
	return endsAtOther || k.Count == l.Value || (!isCellSize && slices.ContainsFunc(k.Inputs, isInputSize))
}
