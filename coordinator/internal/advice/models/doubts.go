package models

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// JudgeDoubts returns some evidence for a prediction with the allowance for what its model only guesses. It adds none
// if the size's bound has room for that.
func (s *Set) JudgeDoubts(p Prediction, r Request, bound Bound, e sizing.Evidence) sizing.Evidence {
	if s.traits().ExactModel {
		return e
	}
	doubted := s.findDoubts(p, r)
	isCertain := doubted.Kind == sizing.Predicted && doubted.ForGuesses == 0
	if isCertain || bound.Boundary >= sizing.Size(doubted, cards.Card{}).Quota {
		return e
	}
	e.Kind = max(e.Kind, doubted.Kind)
	e.ForGuesses = doubted.ForGuesses
	e.Fixed = doubted.Fixed
	return e
}

// findDoubts allows for a fail band that the scenarios lack. The job's noise has a margin of its own, and is in the
// recordings on both sides of a guess.
func (s *Set) findDoubts(p Prediction, r Request) sizing.Evidence {
	e := sizing.Evidence{Boundary: p.Boundary.Boundary, Kind: sizing.Predicted}
	guesses, err := s.findGuesses(p.model, r.Size)
	switch {
	case s.modelBends().needAllowance: // it takes the place of the bound
		return s.describeAs(sizing.Sparse, e.Boundary)
	case r.ForCheck:
		return e
	case err != nil:
		return s.describeAs(sizing.Sparse, e.Boundary)
	}
	near := s.allowForDoubt(guesses.Doubt, sizing.Approximate, e.Boundary)
	e.ForGuesses = max(near, s.allowForDoubt(guesses.WideDoubt, sizing.Sparse, e.Boundary))
	return e
}

// AllowForWorkspaces returns the margin that a size's predicted boundary needs for the workspaces that its memory model
// guesses. A formula needs none: a wrong guess fragments the cache as at some other size, and a formula covers those.
func (s *Set) AllowForWorkspaces(size facts.Size, boundary proto.Bytes) proto.Bytes {
	if s.traits().ExactModel {
		return 0
	}
	guesses, hasModel := s.findTrustedGuesses(size)
	if !hasModel {
		return 0
	}
	return s.allowForDoubt(guesses.WorkspaceDoubt, sizing.Sparse, boundary)
}

func (s *Set) allowForDoubt(doubt int64, most sizing.Kind, boundary proto.Bytes) proto.Bytes {
	beyondNoise := proto.Bytes(doubt) - 2*s.known.Noise()
	if beyondNoise <= 0 {
		return 0
	}
	return sizing.AllowForDoubt(beyondNoise, s.describeAs(most, boundary))
}

func (s *Set) describeAs(kind sizing.Kind, boundary proto.Bytes) sizing.Evidence {
	return sizing.Evidence{Boundary: boundary, Kind: kind, Fixed: s.growth().Fixed}
}

// ListWideGuesses returns the stretches of lengths without a recording in whose middle, at one batch size, a guess
// costs more than an approximate model does. It returns the widest first, and only those that are more than half as
// wide: halving one stretch after the other would reach all of these before it came back to the first. There are none
// if the job is noisy, or if it jumps, since the search for its jumps needs the runs.
func (s *Set) ListWideGuesses(batch int) (guessed []proto.Range) {
	if s.traits().ExactModel || s.known.Noise() > 0 || s.jumps().Count() > 0 {
		return nil
	}

	var gaps []proto.Range
	lengths := lists.Distinct(s.recorded(), func(f *facts.Fact) int { return f.SeqLen })
	for i := 1; i < len(lengths); i++ {
		gaps = append(gaps, proto.Range{lengths[i-1], lengths[i]})
	}
	width := func(gap proto.Range) int { return gap[1] - gap[0] }
	slices.SortStableFunc(gaps, func(a, b proto.Range) int { return width(b) - width(a) })

	for _, gap := range gaps {
		if len(guessed) > 0 && 2*width(gap) <= width(guessed[0]) {
			break
		}
		if s.isWidelyGuessed(facts.Size{SeqLen: (gap[0]+gap[1])/2 | 1, Batch: batch}) {
			guessed = append(guessed, gap)
		}
	}
	return guessed
}

// isWidelyGuessed reports whether a size gets much more than its prediction: for guessed tensors, or because it lies
// between runs that the memory model does not explain.
func (s *Set) isWidelyGuessed(size facts.Size) bool {
	guesses, hasModel := s.findTrustedGuesses(size)
	if !hasModel {
		return false
	}
	if s.modelBends().InLength {
		return true
	}
	doubt := guesses.WideDoubt
	if doubt == 0 {
		return false
	}
	peak, _ := s.PredictPeaks(size)
	return s.allowForDoubt(doubt, sizing.Sparse, peak) > s.allowForDoubt(doubt, sizing.Approximate, peak)
}
