package lift

import (
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

// awaitsFit reports whether today's runs vouch for a piece's sizes, but not for the terms that were fitted before them.
// Terms that were untested then may be a guess, which only the next fit corrects. Releases before 0.11.0 stored no
// needs, and gave their verdicts by other rules, so those count only once there are jumps that the fit may not know.
func (g *Group) awaitsFit(c proto.Coefficients) bool {
	if len(g.Needs()) == 0 {
		return !c.Checked.Passed() && g.hasNewerJumps()
	}
	return !c.Checked.Passed() || g.isBehindItsRecordings(c.Domain)
}

// hasNewerJumps reports whether a memory model with jumps was stored after the fit.
func (g *Group) hasNewerJumps() bool {
	p := g.situation().FindProgramWithJumps()
	return p != nil && p.Index > g.LastFitted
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
