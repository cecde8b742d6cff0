package evidence

import (
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A guessed tensor counts as large above one part in largeGuessWithin of the boundary.
const largeGuessWithin = 10

// outdoneBy is how many times an estimate's cap the model's must be, to count against the model. The model knows
// more about the job, so it is not given up for a few percent.
const outdoneBy = 1.15

// modelVerdict is what check runs say about a memory model at the sizes that were not run.
type modelVerdict struct {
	// inexact gives its predictions an allowance. A model that is seldom exact may err on the safe side at one
	// size, and on the other at the next. After a miss the model is rebuilt, and the doubt ends only if enough
	// later runs would have passed without the allowance.
	inexact bool
	// tooHigh says that most predictions lay well above the need.
	tooHigh bool
	// confirmed says that enough runs were made, that most were exact, and that all would have passed with the
	// smaller margin of sizing.Confirmed.
	confirmed bool
}

// checkTally counts check runs. All but missedRounds and the two flags begin again after a miss.
type checkTally struct {
	missedRounds, passed int
	// balance is the predictions that were too high, less the others.
	balance int
	// neededMargin says that a run would have failed with the margin of a confirmed model. savedByAllowance says
	// that a prediction was too low although the model was in doubt.
	neededMargin, savedByAllowance bool
}

func judgeModel(checks []*registry.Record) (v modelVerdict) {
	var t checkTally
	for len(checks) > 0 {
		first := checks[0].Check
		end := slices.IndexFunc(checks, func(r *registry.Record) bool {
			return r.Check.Sweep != first.Sweep || r.Check.Round != first.Round
		})
		if end < 0 {
			end = len(checks)
		}
		t.addRound(checks[:end], v)
		checks = checks[end:]
		enough := t.passed >= checkruns.FewestAfterMiss
		isUnproven := t.missedRounds > 1 || (t.missedRounds == 1 && !enough)
		v.tooHigh = t.balance > 0
		v.inexact = v.tooHigh || t.savedByAllowance || isUnproven
		v.confirmed = enough && !v.inexact && !t.neededMargin
	}
	return v
}

// addRound counts a round of check runs, whose caps had the margins of the verdict before it.
func (t *checkTally) addRound(round []*registry.Record, before modelVerdict) {
	capOf := func(boundary proto.Bytes) proto.Bytes {
		e := sizing.Evidence{Boundary: boundary, Kind: sizing.Predicted}
		if before.inexact {
			e.Kind = sizing.Approximate
		} else if before.confirmed {
			e.Kind = sizing.KindOfConfirmed(boundary)
		}
		return sizing.Size(e, cards.Card{}).Quota
	}
	missed := false
	for _, r := range round {
		switch need := r.LeastNeed(); {
		case need == 0 || r.FilledCard() != nil:
			continue
		case r.Missed():
			missed = true
		case r.Check.Cap > max(capOf(need+need/tolerance.High), sizeAsPredicted(need+need/tolerance.High)):
			t.balance++
		default:
			isLow := r.Check.Cap < capOf(need-need/tolerance.Low)
			least := sizing.Size(sizing.Evidence{Boundary: need, Kind: sizing.KindOfConfirmed(need)}, cards.Card{})
			t.neededMargin = t.neededMargin || r.Check.Cap-(capOf(need)-least.Quota) < need
			t.savedByAllowance = t.savedByAllowance || (isLow && before.inexact)
			t.balance--
		}
		t.passed++
	}
	if missed {
		*t = checkTally{missedRounds: t.missedRounds + 1, neededMargin: true, savedByAllowance: t.savedByAllowance}
	}
}

// applyVerdict gives a model's prediction the margins that the check runs justify.
func (c candidate) applyVerdict(in *query, f finding) finding {
	if !f.found() || esmfold.TraitsOf(in.q.Workload).ExactModel {
		return f
	}
	v := in.scope.learned.verdict()
	guesses, err := c.findGuesses(in)
	guessed := kindOfGuesses(guesses, f.Boundary)
	if err != nil {
		guessed = sizing.Approximate
	}
	switch {
	case guessed > sizing.Measured && !in.options.ForCheck:
		f.allowances.Kind = max(f.allowances.Kind, guessed)
	case v.inexact || !in.scope.facts.domain.Contains(in.q.SeqLen, in.q.Batch): // no check run tests such a size
		f.allowances.Kind = sizing.Approximate
	case v.confirmed && f.allowances.Kind == sizing.Predicted && isSure(in, guesses):
		f.allowances.Kind = sizing.KindOfConfirmed(f.Boundary)
	}
	if v.tooHigh {
		f.UpperBound = true
		return f.withNote("most check runs needed less than the memory model said: sweep this size for a lower cap")
	}
	return f
}

// findGuesses returns what a model of epochs leaves open at the question's size.
func (c candidate) findGuesses(in *query) (allocator.Guesses, error) {
	if c.Load == nil {
		return allocator.Guesses{}, nil
	}
	family, err := c.Load()
	if err != nil {
		return allocator.Guesses{}, err
	}
	return family.GuessesAt(in.q.SeqLen, in.q.Batch), nil
}

// kindOfGuesses returns the kind of evidence that the guesses of a model of epochs leave,
// or sizing.Measured if they do not matter. A small error in the size of a large tensor can change the fragmentation
// at a few sizes, which check runs are unlikely to meet. Another end of an epoch has changed it by a seventh.
func kindOfGuesses(guesses allocator.Guesses, boundary proto.Bytes) sizing.Kind {
	switch {
	case guesses.Round:
		return sizing.Sparse
	case guesses.Ending, guesses.LargestTensor > int64(boundary)/largeGuessWithin:
		return sizing.Approximate
	}
	return sizing.Measured
}

// isSure reports whether the model knows each step of the job's epochs at the question's size, and the allocator has
// its default settings and chooses among equal blocks by age, not by address. Only there was the smaller margin tested.
func isSure(in *query, guesses allocator.Guesses) bool {
	return guesses.KnowsSteps && in.scope.settings.Settings == allocator.Settings{Ties: allocator.TiesBySegmentAge}
}

// isModelOutdone reports whether the estimates from the swept cells would have held in all check runs, with far
// lower caps than most of them were given. The estimates know nothing of those runs, so that is a fair test.
func isModelOutdone(in *query) bool {
	if !in.scope.learned.verdict().tooHigh || !in.growsSteadily() {
		return false
	}
	tested := 0
	lost := 0
	for _, r := range in.scope.learned.checks() {
		need := in.needOf(r)
		estimate, above := in.interpolate(r.Cell.SeqLen, r.Cell.Batch)
		if r.Missed() || r.State() == proto.CellAdaptive {
			return false
		}
		if r.LeastNeed() == 0 || above == nil {
			continue
		}
		e := sizing.Evidence{Boundary: estimate, Kind: sizing.Sparse, Fixed: in.scope.learned.growth().Fixed}
		limit := sizing.Size(e, cards.Card{}).Quota
		if need > limit {
			return false
		}
		tested++
		if float64(r.Check.Cap) > outdoneBy*float64(limit) {
			lost++
		}
	}
	return tested >= checkruns.FewestAfterMiss && 2*lost >= tested
}

// growsSteadily reports whether no swept cell needs more than the next longer or the next larger one. Otherwise the
// job changes its path somewhere, or fell back to smaller workspaces, and a line between cells may lie far too low.
func (in *query) growsSteadily() bool {
	for r := range in.scope.measured.in(everywhere()) {
		length := r.Cell.SeqLen
		batch := r.Cell.Batch
		needsLess := func(larger *registry.Record) bool { return larger != nil && in.needAtMost(larger) < in.needOf(r) }
		switch {
		case r.IsCheck() || !in.isOfTorch(r):
		case r.State() == proto.CellAdaptive,
			needsLess(in.findSwept(from(length+1), only(batch), false)),
			needsLess(in.findSwept(only(length), from(batch+1), false)):
			return false
		}
	}
	return true
}
