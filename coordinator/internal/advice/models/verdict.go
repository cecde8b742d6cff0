package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A guessed tensor counts as large above one part in largeGuessWithin of the boundary.
	largeGuessWithin = 10
	// outdoneBy is how many times an estimate's cap the model's must be, to count against the model. The model knows
	// more about the job, so it is not given up for a few percent.
	outdoneBy = 1.15
)

// verdict is what check runs say about a memory model at the sizes that were not run.
type verdict struct {
	// isInexact gives its predictions an allowance. A model that is seldom exact may err on the safe side at one
	// size, and on the other at the next. After a miss the model is rebuilt, and the doubt ends only if enough
	// later runs would have passed without the allowance.
	isInexact bool
	// isTooHigh says that most predictions lay well above the need.
	isTooHigh bool
	// wasEverHigh says that some prediction did.
	wasEverHigh bool
	// isConfirmed says that enough runs were made, that most were exact, and that all would have passed with the
	// smaller margin of sizing.Confirmed.
	isConfirmed bool
}

// capOf returns the cap that a prediction gets under the verdict.
func (v verdict) capOf(boundary proto.Bytes) proto.Bytes {
	switch {
	case v.isInexact:
		return capOf(boundary, sizing.Approximate)
	case v.isConfirmed:
		return capOf(boundary, sizing.KindOfConfirmed(boundary))
	}
	return CapAsPredicted(boundary)
}

// tally counts check runs. All but missedRounds and the two flags begin again after a miss.
type tally struct {
	missedRounds, passed int
	// balance is the predictions that were too high, less the others.
	balance int
	wasHigh bool
	// neededMargin says that a run would have failed with the margin of a confirmed model. savedByAllowance says
	// that a prediction was too low although the model was in doubt.
	neededMargin, savedByAllowance bool
}

// checkResult is a check run that has fitted the card, with the least that it showed its size to need.
type checkResult struct {
	facts.CheckRun
	need proto.Bytes
}

// listResults leaves out the check runs that show no need.
func listResults(checks []*facts.Fact) (results []checkResult) {
	for _, f := range checks {
		if f.LeastNeed() > 0 && !f.IsTooLarge() {
			results = append(results, checkResult{*f.Check, f.LeastNeed()})
		}
	}
	return results
}

func (s *Set) findVerdict() verdict {
	v := judgeModel(lists.Map(splitRounds(s.listFairChecks()), listResults), s.known.Noise())
	v.isTooHigh = v.isTooHigh && !s.foresight().Boundaries
	return v
}

func judgeModel(rounds [][]checkResult, noise proto.Bytes) (v verdict) {
	var t tally
	for _, round := range rounds {
		t.addRound(round, noise, v)
		hasEnough := t.passed >= checkruns.FewestAfterMiss
		isUnproven := t.missedRounds > 1 || (t.missedRounds == 1 && !hasEnough)
		v.isTooHigh = t.balance > 0
		v.wasEverHigh = v.wasEverHigh || t.wasHigh
		v.isInexact = v.isTooHigh || t.savedByAllowance || isUnproven
		v.isConfirmed = hasEnough && !v.isInexact && !t.neededMargin
	}
	return v
}

// addRound counts a round of check runs, whose caps had the margins of the verdict before it.
func (t *tally) addRound(round []checkResult, noise proto.Bytes, before verdict) {
	for _, r := range round {
		if !r.HasMissed {
			t.addPass(r.need, r.Cap, noise, before)
		}
	}
	if slices.ContainsFunc(round, func(r checkResult) bool { return r.HasMissed }) {
		*t = tally{missedRounds: t.missedRounds + 1, neededMargin: true, savedByAllowance: t.savedByAllowance}
	}
}

// addPass counts a run that had this need, and passed under this cap. The job's noise is in that cap twice: as a
// margin, and in the recordings that it was predicted from.
func (t *tally) addPass(need, tested, noise proto.Bytes, before verdict) {
	t.passed++
	wellAbove := need + need/tolerance.High + 2*noise
	if tested > max(before.capOf(wellAbove), CapAsPredicted(wellAbove)) {
		t.balance++
		t.wasHigh = true
		return
	}
	t.balance--
	saved := before.capOf(need) - capOf(need, sizing.KindOfConfirmed(need))
	t.neededMargin = t.neededMargin || tested-saved < need
	wasLow := tested < before.capOf(need-need/tolerance.Low)
	t.savedByAllowance = t.savedByAllowance || (wasLow && before.isInexact)
}

// Judge returns the kind of evidence that the check runs justify for a prediction, given the kind that it has without
// them. isTooHigh says that most check runs needed well less than the model said.
func (s *Set) Judge(p Prediction, r Request, kind sizing.Kind) (_ sizing.Kind, isTooHigh bool) {
	if s.traits().ExactModel {
		return kind, false
	}
	v := s.verdict()
	guesses, err := s.findGuesses(p.model, r.Size)
	guessed := kindOfGuesses(guesses, p.Boundary.Boundary)
	if err != nil {
		guessed = sizing.Approximate
	}
	isBeyondChecks := !s.known.Summary.Domain.Contains(r.SeqLen, r.Batch)
	// The tally expects its own margins in the caps of check runs.
	isInexact := v.isInexact && (r.ForCheck || !s.hasProvedExact())
	switch {
	case !r.ForCheck && s.isGivenUp(r.Size):
		kind = sizing.Estimated
	case guessed > sizing.Measured && !r.ForCheck:
		kind = max(kind, guessed)
	case isInexact || isBeyondChecks || s.IsInGap(r.Size):
		kind = sizing.Approximate
	case kind == sizing.Predicted && s.isConfirmed(guesses, r):
		kind = sizing.KindOfConfirmed(p.Boundary.Boundary)
	}
	return kind, v.isTooHigh
}

// hasProvedExact reports whether today's model has outgrown the verdict on the earlier ones, from which the check runs
// got their caps. Unless one of those was too low, it may have failed to foresee a single recording.
func (s *Set) hasProvedExact() bool {
	foresight := s.foresight()
	return foresight.Boundaries || (foresight.MostBoundaries && !slices.ContainsFunc(s.checks(), hasMissed))
}

// kindOfGuesses returns the kind of evidence that the guesses of a model of epochs leave, or sizing.Measured if they
// do not matter. A small error in the size of a large tensor can change the fragmentation at a few sizes, which check
// runs are unlikely to meet. Another end of an epoch has changed it by a seventh.
func kindOfGuesses(guesses allocator.Guesses, boundary proto.Bytes) sizing.Kind {
	switch {
	case guesses.Round, guesses.Scaled:
		return sizing.Sparse
	case guesses.Ending, guesses.LargestTensor > int64(boundary)/largeGuessWithin:
		return sizing.Approximate
	}
	return sizing.Measured
}

// isConfirmed reports whether a prediction needs no room for other addresses. The allocator must have its default
// settings, and choose among equal blocks by age: only there was the smaller margin tested. And the model must know
// each step of the job's epochs or, having foreseen its recordings, each of its blocks.
func (s *Set) isConfirmed(guesses allocator.Guesses, r Request) bool {
	if s.Settings.Settings != (allocator.Settings{Ties: allocator.TiesBySegmentAge}) {
		return false
	}
	if guesses.KnowsSteps {
		return s.verdict().isConfirmed
	}
	return guesses == allocator.Guesses{} && !r.ForCheck && s.foresight().Boundaries
}

// IsOutdone reports whether the estimates from the swept cells would have held in all check runs, with far lower caps
// than most of them were given. The estimates know nothing of those runs, so that is a fair test.
func (s *Set) IsOutdone() bool { return s.isOutdone() }

func (s *Set) findIfOutdone() bool {
	if !s.verdict().isTooHigh || !s.jumps().IsZero() || !s.growsSteadily() {
		return false
	}
	if s.hasBendsWithoutModel() { // a size would then get no estimate, but what the next larger run needed
		return false
	}

	tested := 0
	lost := 0
	for _, f := range s.checks() {
		if f.Check.HasMissed || f.State == proto.CellAdaptive {
			return false
		}
		estimate := s.Estimate(f.Size)
		if f.LeastNeed() == 0 || estimate.Above == nil {
			continue
		}
		e := sizing.Evidence{Boundary: estimate.Boundary, Kind: sizing.Sparse, Fixed: s.growth().Fixed}
		limit := sizing.Size(e, cards.Card{}).Quota
		if s.needOf(f) > limit {
			return false
		}
		if f.Check.Estimated { // it says nothing about a model that was built later
			continue
		}
		tested++
		if float64(f.Check.Cap) > outdoneBy*float64(limit) {
			lost++
		}
	}
	return tested >= checkruns.FewestAfterMiss && 2*lost >= tested
}

// growsSteadily reports whether no swept cell needs more than the next longer or the next larger one. Otherwise the
// job changes its path somewhere, or fell back to smaller workspaces, and a line between cells may lie far too low.
func (s *Set) growsSteadily() bool {
	for f := range s.known.Measured.All() {
		if !f.IsSwept() || !s.known.HasTorch(f) {
			continue
		}
		needsLess := func(d proto.Domain) bool {
			next := s.findSwept(d, false)
			return next != nil && s.allocatorNeedAtMost(next) < s.allocatorNeed(f)
		}
		longer := proto.Domain{SeqLen: facts.From(f.SeqLen + 1), Batch: facts.Only(f.Batch)}
		larger := proto.Domain{SeqLen: facts.Only(f.SeqLen), Batch: facts.From(f.Batch + 1)}
		if f.State == proto.CellAdaptive || needsLess(longer) || needsLess(larger) {
			return false
		}
	}
	return true
}
