package envelope

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// separateFittingCells gives a swept size a formula of its own if it fits the card, and its estimated formula says
// that it does not. Such a formula has a large allowance for the sizes that were not run.
func (s *survey) separateFittingCells(caps []Formula, context proto.Bytes, shape fit.EnvelopeOptions) []Formula {
	fits := func(f Formula, at Size) bool { return s.Card == 0 || f.Bytes(at.SeqLen, at.Batch)+context <= s.Card }
	for _, at := range s.Swept {
		i := slices.IndexFunc(caps, func(f Formula) bool { return f.Domain.Contains(at.SeqLen, at.Batch) })
		if i < 0 || caps[i].Replays > 0 || fits(caps[i], at) {
			continue
		}
		pt := s.find(at)
		if pt.cap == 0 {
			continue
		}
		alone := at.Domain()
		own, _ := s.fitCap(part{domain: alone, points: []point{pt}}, shape)
		pieces := append(cutOut(caps[i], slices.Collect(maps.Values(s.ran)), alone), own)
		if fits(own, at) && len(caps)-1+len(pieces) <= s.mostParts {
			caps = slices.Replace(caps, i, i+1, pieces...)
		}
	}
	slices.SortStableFunc(caps, func(a, b Formula) int { return compareDomains(a.Domain, b.Domain) })
	return caps
}

// cutOut returns a formula in pieces that leave out some domains. Each counts those of the points that lie in it.
func cutOut(f Formula, points []point, out ...proto.Domain) (pieces []Formula) {
	for _, d := range (formulaset.Sizes{f.Domain}).Without(out...) {
		piece := f
		piece.Domain = d
		piece.count(part{points: points}.within(d))
		pieces = append(pieces, piece)
	}
	return pieces
}
