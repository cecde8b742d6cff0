package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// awaitsFit reports whether today's runs vouch for a piece's sizes, but not for the terms that were fitted before them.
// Terms that were untested then may be a guess, which only the next fit corrects.
func (g *Group) awaitsFit(c proto.Coefficients) bool {
	if !g.situation().HasTested(g.Fit, c) {
		return true
	}
	return len(g.Needs()) > 0 && g.isBehindItsRecordings(c.Domain)
}

// isBehindItsRecordings reports whether only recordings vouch for a piece, and one that came after the fit may have
// more tensors than that knew of. If it has other allocator settings, only the next fit can say what it needs here.
func (g *Group) isBehindItsRecordings(d proto.Domain) bool {
	if g.vouched().Range.Covers(d) {
		return false
	}
	situation := g.situation()
	isRecorded := func(t *facts.Traits) bool { return t.IsRecorded && situation.MatchesTorch(t) }
	for f := range situation.Cells.Select(facts.Filter{Domain: d, Test: isRecorded}) {
		if situation.HasSettings(f) || f.Recording.Index < g.LastFitted {
			continue
		}
		known := formulaset.ListNeedsIn(g.Needs(), f.Domain())
		peak := f.Recording.PeakAllocated
		if peak == nil || len(known) == 0 || *peak > known[0].Bytes {
			return true
		}
	}
	return false
}
