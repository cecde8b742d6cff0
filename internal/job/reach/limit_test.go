package reach

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestALimitIsReachedOnlyIfItsTokensWereWritten(t *testing.T) {
	writing := func(tokens ...int) Cell {
		cell := Cell{SeqLen: 128, Batch: 4}
		for _, count := range tokens {
			prompt := proto.StepInput{IsInteger: true, Shape: []int{4, 128, 77}}
			kind := proto.StepKind{Count: 30, Tokens: count, WithPrompt: 128 + count, Inputs: []proto.StepInput{prompt}}
			cell.Recordings = append(cell.Recordings, &proto.Steps{Kinds: []proto.StepKind{kind}})
		}
		return cell
	}

	for name, c := range map[string]struct {
		limit      Limit
		cell       Cell
		stopsEarly bool
	}{
		"all tokens":                     {Limit{Value: 48}, writing(48), false},
		"fewer":                          {Limit{Value: 48}, writing(20), true},
		"none":                           {Limit{Value: 48}, writing(0), true},
		"all in one of two recordings":   {Limit{Value: 48}, writing(20, 48), false},
		"all with the prompt":            {Limit{Value: 148}, writing(20), false},
		"as many as the prompt has":      {Limit{Value: 128}, writing(20), true},
		"the size of an input":           {Limit{Value: 77}, writing(20), false},
		"the number of prompts":          {Limit{Value: 30}, writing(20), false},
		"beside the limit on the tokens": {Limit{Value: 100, Others: []int{20, 100}}, writing(20), false},
		"named for tokens":               {Limit{Value: 77, IsOfTokens: true}, writing(20), true},
	} {
		if _, got := c.limit.FindEarlyStop(c.cell); got != c.stopsEarly {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
