package envelope

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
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
		alone := proto.Domain{SeqLen: proto.Range{at.SeqLen, at.SeqLen}, Batch: proto.Range{at.Batch, at.Batch}}
		own, _ := s.fitCap(part{domain: alone, points: []point{pt}}, shape)
		pieces := append(s.cutOut(caps[i], alone), own)
		if fits(own, at) && len(caps)-1+len(pieces) <= mostFormulas {
			caps = slices.Replace(caps, i, i+1, pieces...)
		}
	}
	slices.SortStableFunc(caps, func(a, b Formula) int {
		return cmp.Or(a.Domain.Batch[0]-b.Domain.Batch[0], a.Domain.SeqLen[0]-b.Domain.SeqLen[0])
	})
	return caps
}

// cutOut returns a formula that rests on runs alone in pieces, which leave out a domain.
func (s *survey) cutOut(f Formula, out proto.Domain) (pieces []Formula) {
	for _, d := range (formulaset.Sizes{f.Domain}).Without(out) {
		piece := f
		piece.Domain = d
		piece.Points = 0
		for at, pt := range s.ran {
			if d.Contains(at.SeqLen, at.Batch) && pt.cap > 0 && !pt.isEstimate() {
				piece.Points++
			}
		}
		pieces = append(pieces, piece)
	}
	return pieces
}
