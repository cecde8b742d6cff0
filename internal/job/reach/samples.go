package reach

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// fewestTokens in a row show that a job generates. Two inputs may differ by one by chance.
const fewestTokens = 3

// Generates reports whether a kind of step writes tokens one by one.
func Generates(k proto.StepKind) bool { return k.Tokens >= fewestTokens }

// WritesSamples reports whether a job trains, and also generates. Its memory rises with the tokens, but Steps.Rises
// leaves that out, since more training adds none.
func WritesSamples(steps *proto.Steps) bool {
	trains := func(k proto.StepKind) bool { return k.Trains }
	return slices.ContainsFunc(steps.Kinds, trains) && slices.ContainsFunc(steps.Kinds, Generates)
}
