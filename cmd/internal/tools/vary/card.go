package vary

import (
	"maps"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// forCard returns a copy of the study whose caps and reserves are for a card.
func (s *Study) forCard(card cards.Card) *Study {
	on := *s
	on.card, on.gpus = card, maps.Clone(s.gpus)
	for name, use := range s.gpus {
		for _, e := range use.constant {
			size := sizing.Size(e, card)
			use.fixed += size.Margins.Total(sizing.OtherGPU)
			on.leastCap = max(on.leastCap, size.Cap)
		}
		on.gpus[name] = use
	}
	return &on
}

// on returns the predictor for a card. The receiver must be that for the recorded GPU.
func (p predictor) on(card cards.Card) predictor {
	p.Study = p.forCard(card)
	return p
}

// breakDown returns the largest boundary for which a cap is enough for every process, with its margins.
func (s *Study) breakDown(limit proto.Bytes) (b measure.Breakdown) {
	for i, of := range s.processes {
		if boundary := sizing.LargestBoundary(of.evidenceAt, s.card, limit); i == 0 || boundary < b.Boundary {
			size := sizing.Size(of.evidenceAt(boundary), s.card)
			size = size.RaiseTo(sizing.Script, limit, "the rest up to the cap that the card allows")
			b = measure.Breakdown{Needs: s.needsOf(limit), Boundary: boundary, Margins: size.Margins}
		}
	}
	return b
}

// withoutGPUMargin returns the cap on the recorded GPU that stands for a cap on the study's card.
func (s *Study) withoutGPUMargin(limit proto.Bytes) proto.Bytes {
	return max(0, limit-s.breakDown(limit).Margins.Total(sizing.OtherGPU))
}

// listFittingCards names the cards that hold a job which needs this cap on the recorded GPU.
func (s *Study) listFittingCards(limit proto.Bytes) string {
	boundary := s.breakDown(limit).Boundary
	return sizing.FittingCards(func(card cards.Card) proto.Bytes {
		more := sizing.Size(s.processes[0].evidenceAt(boundary), card).Margins.Total(sizing.OtherGPU)
		return s.forCard(card).needsOf(limit + more).Reserve
	})
}
