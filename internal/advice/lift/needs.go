package lift

import (
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// need is what one size is known to need inside the allocator, on the GPUs as they were measured.
type need struct {
	formulaset.Need
	// run is the one that has shown it since the fit, or nil.
	run *wording.Run
}

// lack is by how much a piece must rise to reach the quota of a size at which it is too low.
type lack struct {
	need
	bytes proto.Bytes
}

// findLack is the only test for "too low". A piece is too low if it lies below what one of its sizes needs, without any
// margin. It then lacks all the way up to that size's quota. Of a reserve, the part inside the allocator counts.
func findLack(c proto.Coefficients, needs []need) (most lack) {
	context := formulaset.Context(c)
	for _, n := range needs {
		if !c.Domain.Contains(n.SeqLen, n.Batch) {
			continue
		}
		gives := c.Bytes(n.SeqLen, n.Batch) - context
		if missing := (n.Cap - gives).RoundUp(proto.MiB); gives < n.Bytes && missing > most.bytes {
			most = lack{n, missing}
		}
	}
	return most
}

// explain names the run behind a lack. It has no message if there is none.
func (l lack) explain() warning.Warning {
	if l.run == nil {
		return warning.Warning{}
	}
	return wording.HighRun(*l.run, l.bytes)
}

// listNeeds returns the needs that the fit has stored, those that runs show, and those around the runs that have
// exceeded what the fit knew.
func (g *Group) listNeeds() (needs []need) {
	for _, stored := range g.Needs() {
		needs = append(needs, need{Need: stored})
	}
	job := g.job()
	for _, known := range job.Needs() {
		if known.AtLeast() > 0 && !job.IsMisfit(known.Size) {
			needs = append(needs, readNeed(known))
		}
	}
	for _, higher := range job.Higher() {
		if growth := g.findGrowth(higher.Need); growth.Bytes > 0 {
			needs = append(needs, g.spread(growth, higher.Reach())...)
		}
	}
	return needs
}

// readNeed gives a size the quota that package raises would, as far as that can be told without a replay.
func readNeed(known facts.Need) need {
	n := need{Need: formulaset.Need{Size: known.Size, Bytes: known.AtLeast()}}
	enough := max(n.Bytes, known.Unreplayed.Bytes)
	switch floor := known.Floor(); {
	case floor.Bytes > known.Result+known.Excess.Bytes:
		n.run = &floor.Run
		enough = max(enough, known.Enough)
	case known.Excess.Bytes > 0:
		n.run = &known.Excess.Run
	}
	n.Cap = capOf(enough)
	return n
}

func capOf(boundary proto.Bytes) proto.Bytes {
	return sizing.Size(sizing.Evidence{Boundary: boundary}, cards.Card{}).Cap
}

// findGrowth returns the part of a size's excess that the fit does not include.
func (g *Group) findGrowth(known facts.Need) facts.Peak {
	expected := known.Result
	for _, c := range g.Stored.Models {
		if !known.HasResult && c.Target == proto.TargetCap && c.Domain.Contains(known.SeqLen, known.Batch) {
			expected = c.Bytes(known.SeqLen, known.Batch)
		}
	}
	growth := known.Surplus(expected)
	if len(g.Needs()) == 0 { // an older release fits a group again only for a larger excess than this
		growth.Bytes -= registry.Tolerance
	}
	for _, stored := range g.Needs() {
		if stored.Size == known.Size {
			growth.Bytes -= stored.Excess
		}
	}
	return growth
}

// spread returns the needs within a run's reach after they have grown. The stored needs are only a sample, so each piece
// also gets one at its first size there, from how far it is known to lie above the boundaries.
func (g *Group) spread(growth facts.Peak, reach formulaset.Sizes) (needs []need) {
	grow := func(n formulaset.Need) {
		n.Bytes += growth.Bytes
		n.Cap += capOf(growth.Bytes)
		needs = append(needs, need{n, &growth.Run})
	}
	for _, stored := range g.Needs() {
		if stored.Bytes > 0 && reach.Contains(stored.SeqLen, stored.Batch) {
			grow(stored)
		}
	}
	for _, c := range formulaset.Set(g.Stored.Models).Target(proto.TargetCap) {
		for _, d := range reach.Within(c.Domain) {
			size := facts.Size{SeqLen: d.SeqLen[0], Batch: d.Batch[0]}
			fitted := c.Bytes(size.SeqLen, size.Batch)
			least := proto.Bytes(float64(fitted) / (1 + c.ResidualMaxRel))
			if len(g.Needs()) == 0 { // nothing says where it lies closest to them
				least = fitted - sizing.Script.ShareOf(fitted)/2
			}
			grow(formulaset.Need{Size: size, Bytes: least, Cap: fitted})
		}
	}
	return needs
}

// Lack returns by how much a pinned cap or reserve is too low for this group today, or 0.
func (g *Group) Lack(pinned proto.Coefficients) proto.Bytes {
	if g.standsInFor != nil && g.ownSizes.Covers(pinned.Domain) {
		return 0
	}
	if len(g.Needs()) == 0 { // the fit of an older release
		return formulaset.Lack(pinned, g.Serve())
	}
	more := g.findInside(pinned) + g.findDriverInside(pinned)
	grown := lists.Map(g.needs(), func(n need) need {
		n.Bytes += more
		n.Cap += more
		return n
	})
	return findLack(pinned, grown).bytes + g.findContextLack(pinned)
}
