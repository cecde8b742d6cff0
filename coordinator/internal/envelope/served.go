package envelope

import (
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A new fit is cut elsewhere than the served one, so it is higher at some sizes although they need no more. That would
// make the pins of other teams too low. So a served piece that the new fit exceeds stays, as long as it is enough.

// mostPieces is how many formulas a group may have for one target, with those that stay. A new fit that would make
// more replaces them all.
const mostPieces = 4 * mostFormulas

// keepServed puts each served piece that the new formulas exceed in their place, if it still covers its sizes. points
// are those of the new formulas. It also returns the most that the reserve of a kept piece adds to its cap.
func (s *survey) keepServed(caps []Formula, points []point, shape fit.EnvelopeOptions) ([]Formula, proto.Bytes) {
	exceeded := s.listExceeded(caps)
	if len(exceeded) == 0 {
		return caps, 0
	}
	var kept []Formula
	var context proto.Bytes
	var domains formulaset.Sizes
	again := newSurvey(s.Group)
	for _, p := range again.surveyPieces(exceeded, points) {
		piece := findPiece(exceeded, p.domain)
		if !again.isEnough(piece, &p) {
			continue
		}
		f, outside := again.fitCap(p, shape)
		f.Terms = joinConstants(piece)
		f.Margins = piece.LimitModel().Margins
		kept = append(kept, again.withWaste(f, p))
		context = max(context, outside)
		domains = append(domains, p.domain)
	}
	for _, f := range caps {
		kept = append(kept, cutOut(f, points, domains...)...)
	}
	if len(kept) > mostPieces {
		return caps, 0
	}
	sortFormulas(kept)
	return kept, context
}

// listExceeded returns the served pieces that lie below the new formulas at some size, cut at the edge of Checked.
func (s *survey) listExceeded(caps []Formula) (exceeded []proto.Coefficients) {
	fitted := formulaset.Set(lists.Map(caps, func(f Formula) proto.Coefficients { return f.Coefficients }))
	for _, piece := range s.Served {
		if !fitted.Sizes().Covers(piece.Domain) {
			continue
		}
		for _, domain := range cutAround(formulaset.Sizes{piece.Domain}, s.Checked) {
			piece.Domain = domain
			if formulaset.Lack(piece, fitted) > 0 {
				exceeded = append(exceeded, trimWaste(piece, fitted))
			}
		}
	}
	return exceeded
}

// trimWaste cuts a served piece down to the lengths at which the new formulas exceed it, if they save much elsewhere.
func trimWaste(piece proto.Coefficients, fitted formulaset.Set) proto.Coefficients {
	savesMuch := slices.ContainsFunc(fitted, func(c proto.Coefficients) bool {
		longest := min(c.Domain.SeqLen[1], piece.Domain.SeqLen[1])
		batch := min(c.Domain.Batch[1], piece.Domain.Batch[1])
		saved := formulaset.Lack(c, formulaset.Set{piece})
		return float64(saved) > wasteful*float64(c.Bytes(longest, batch))
	})
	if !savesMuch {
		return piece
	}
	isExceededAt := func(length int) bool {
		strip := piece
		strip.Domain.SeqLen = proto.Range{length, length}
		return formulaset.Lack(strip, fitted) > 0
	}
	for !isExceededAt(piece.Domain.SeqLen[0]) {
		piece.Domain.SeqLen[0]++
	}
	for !isExceededAt(piece.Domain.SeqLen[1]) {
		piece.Domain.SeqLen[1]--
	}
	return piece
}

// surveyPieces replays the domains of some pieces as if they were to be fitted, and adds the points that are known.
// None gets fewer points than it was made from, since it lacks the allowance of a smaller sample.
func (s *survey) surveyPieces(pieces []proto.Coefficients, known []point) []part {
	parts := s.explore(formulaset.Set(pieces).Sizes())
	for i := range parts {
		p := &parts[i]
		s.sample(p, max(0, findPiece(pieces, p.domain).Points-len(p.points)))
	}
	s.finishSamples(parts)
	for i := range parts {
		p := &parts[i]
		seen := p.sizes()
		p.points = append(p.points, lists.Keep(known, func(pt point) bool {
			return !seen[pt.Size] && p.domain.Contains(pt.SeqLen, pt.Batch)
		})...)
	}
	return slices.DeleteFunc(parts, func(p part) bool { return len(p.points) == 0 })
}

// findPiece returns the piece that has a domain, which must exist.
func findPiece(pieces []proto.Coefficients, d proto.Domain) proto.Coefficients {
	return pieces[slices.IndexFunc(pieces, func(c proto.Coefficients) bool { return c.Domain == d })]
}

// isEnough reports whether a served piece covers the quota at each point of a part. If they are only a sample, it must
// also have half of its allowance left: the other half is for points that its own sample did not have.
func (s *survey) isEnough(piece proto.Coefficients, p *part) bool {
	if piece.Bytes(0, 0) < s.Fixed {
		return false
	}
	unseen := s.kindOfUnseen(*p)
	if unseen == sizing.Approximate { // the piece may have had only this one, see holdsUp
		unseen = sizing.Sampled
	}
	covers := func(pt point) bool {
		e := pt.evidence
		e.Fixed = s.Fixed
		if _, ran := s.ran[pt.Size]; !ran {
			e.Kind = max(e.Kind, unseen)
		}
		need := (pt.cap + sizing.Size(e, cards.Card{}).Cap) / 2
		return pt.cap > 0 && need <= piece.Bytes(pt.SeqLen, pt.Batch)
	}
	for i := range p.points {
		pt := &p.points[i]
		if !covers(*pt) { // a floor may have been taken for the boundary
			*pt = s.findAbove(pt.Size, 0, false)
		}
		if s.stopped() || !covers(*pt) || pt.evidence.Missed > piece.LimitModel().MissShare {
			return false
		}
	}
	return true
}

// joinConstants returns the terms of a served cap as a fit gives them, with a single constant.
func joinConstants(c proto.Coefficients) []proto.Term {
	fixed := 0.0
	var growing []proto.Term
	for _, term := range c.Terms {
		if formulaset.Symbol(term.Name) == "" {
			fixed += term.Value
		} else {
			growing = append(growing, term)
		}
	}
	return append([]proto.Term{constant(fit.FixedTerm, fixed)}, growing...)
}
