package lift

import (
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// awaitsFit reports whether today's runs vouch for a piece's sizes, but not for the terms that were fitted before them.
func (g *Group) awaitsFit(c proto.Coefficients) bool {
	return g.isOfEarlierJumps(c) || g.isBehindItsRecordings(c.Domain)
}

// isOfEarlierJumps reports whether a piece was untested when it was fitted, and the jumps have been found anew since.
func (g *Group) isOfEarlierJumps(c proto.Coefficients) bool {
	if c.Checked.Passed() {
		return false
	}
	p := g.situation().FindProgramWithJumps()
	return p != nil && !g.IsMadeFrom(p.Digest)
}

// isBehindItsRecordings reports whether only recordings vouch for a piece, and one that came after the fit may have
// more tensors than that knew of. If it has other allocator settings, only the next fit can say what it needs here.
func (g *Group) isBehindItsRecordings(d proto.Domain) bool {
	if len(g.Needs()) == 0 || g.vouched().Range.Covers(d) {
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
