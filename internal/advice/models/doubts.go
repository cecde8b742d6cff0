package models

import (
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// harmlessDoubt is the size up to which the allocator keeps blocks in a pool of their own.
const harmlessDoubt = proto.MiB

// JudgeDoubts returns the kind of evidence that a prediction is at best, given what its model only guesses. That is
// sizing.Measured if nothing is in doubt, or if the size's bound has room for it.
func (s *Set) JudgeDoubts(p Prediction, r Request, bound Bound) sizing.Kind {
	if s.traits().ExactModel {
		return sizing.Measured
	}
	kind := s.kindOfDoubts(p, r)
	if kind == sizing.Measured {
		return kind
	}
	e := sizing.Evidence{Boundary: p.Boundary.Boundary, Kind: kind, Fixed: s.growth().Fixed}
	if bound.Boundary >= sizing.Size(e, cards.Card{}).Quota {
		return sizing.Measured
	}
	return kind
}

// kindOfDoubts allows for a fail band that the scenarios lack. Errors of less than 3 MB in a few tensors have hidden
// one that lay 8 % above the predicted boundary. The job's noise has a margin of its own, and is in the recordings
// on both sides of a guess.
func (s *Set) kindOfDoubts(p Prediction, r Request) sizing.Kind {
	if s.modelBends().needAllowance { // it takes the place of the bound
		return sizing.Sparse
	}
	if r.ForCheck {
		return sizing.Measured
	}
	guesses, err := p.model.findGuesses(r.Size)
	harmless := int64(harmlessDoubt + 2*s.known.Noise())
	switch {
	case err != nil, guesses.WideDoubt > harmless:
		return sizing.Sparse
	case guesses.Doubt > harmless:
		return sizing.Approximate
	}
	return sizing.Measured
}
