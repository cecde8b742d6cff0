package models

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// newResult returns a check run whose cap came from a prediction with some kind of evidence.
func newResult(round int, kind sizing.Kind, predictedMiB, neededMiB proto.Bytes) checkResult {
	limit := sizing.Size(sizing.Evidence{Boundary: predictedMiB * proto.MiB, Kind: kind}, cards.Card{}).Quota
	need := neededMiB * proto.MiB
	run := facts.CheckRun{Check: proto.Check{Round: round, Cap: limit}, IsTest: true, HasMissed: need > limit}
	return checkResult{run, need}
}

func judge(checks []checkResult) verdict {
	return judgeModel(lists.Group(checks, func(r checkResult) int { return r.Round }), 0)
}

func TestACorrectedModelLosesItsAllowanceOnlyOnEvidence(t *testing.T) {
	// round returns n check runs that need 10,000 MiB, of a model that predicted so many.
	round := func(number, n int, kind sizing.Kind, predictedMiB proto.Bytes) []checkResult {
		return slices.Repeat([]checkResult{newResult(number, kind, predictedMiB, 10_000)}, n)
	}
	const plain, raised = sizing.Predicted, sizing.Approximate
	miss := round(1, 1, plain, 9000)
	for name, c := range map[string]struct {
		checks  []checkResult
		inexact bool
	}{
		"exact":                          {round(1, 9, plain, 10_000), false},
		"too high":                       {round(1, 9, plain, 10_500), true},
		"a miss":                         {slices.Concat(miss, round(1, 8, plain, 10_000)), true},
		"corrected":                      {slices.Concat(miss, round(2, 6, raised, 10_000)), false},
		"corrected, but hardly tested":   {slices.Concat(miss, round(2, 5, raised, 10_000)), true},
		"passed thanks to the allowance": {slices.Concat(miss, round(2, 11, raised, 10_000), round(2, 1, raised, 9900)), true},
		"corrected twice":                {slices.Concat(miss, round(2, 1, raised, 9000), round(3, 9, raised, 10_000)), true},
	} {
		if got := judge(c.checks).isInexact; got != c.inexact {
			t.Errorf("%s: inexact is %t", name, got)
		}
	}
}

func TestAModelIsConfirmedOnlyByExactCheckRuns(t *testing.T) {
	// round returns n check runs that need 500 MiB, of a model that predicted so many.
	round := func(number, n int, kind sizing.Kind, predictedMiB proto.Bytes) []checkResult {
		return slices.Repeat([]checkResult{newResult(number, kind, predictedMiB, 500)}, n)
	}
	exact := round(1, 6, sizing.Predicted, 500)
	for name, c := range map[string]struct {
		checks    []checkResult
		confirmed bool
	}{
		"exact":                         {exact, true},
		"too few":                       {exact[1:], false},
		"too high":                      {round(1, 6, sizing.Predicted, 540), false},
		"one was saved by the margin":   {slices.Concat(exact, round(1, 1, sizing.Predicted, 480)), false},
		"exact with the smaller margin": {slices.Concat(exact, round(2, 6, sizing.Confirmed, 500)), true},
		"a later miss":                  {slices.Concat(exact, round(2, 1, sizing.Confirmed, 480)), false},
	} {
		if got := judge(c.checks).isConfirmed; got != c.confirmed {
			t.Errorf("%s: confirmed is %t", name, got)
		}
	}
}
