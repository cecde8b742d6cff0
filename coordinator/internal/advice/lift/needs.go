package lift

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// need is what one size is known to need inside the allocator.
type need struct {
	formulaset.Need
	// isOfHighRun says that it comes from a run that took more than its size's result, or than was expected of it.
	isOfHighRun bool
	// isOfFit says that it is as old as the fit, so that the increases since then come on top.
	isOfFit bool
}

// lack is by how much a piece must rise to reach the quota of a size at which it is too low.
type lack struct {
	need
	bytes proto.Bytes
}

// findLack is the only test for "too low". A piece is too low if it lies below what one of its sizes needs, without any
// margin. It then lacks all the way up to that size's quota. Of a reserve, the part inside the allocator counts.
// increaseAt says how much a boundary has grown since the fit.
func findLack(c proto.Coefficients, needs []need, increaseAt func(proto.Bytes) proto.Bytes) (most lack) {
	context := formulaset.Context(c)
	for _, n := range needs {
		if !c.Domain.Contains(n.SeqLen, n.Batch) {
			continue
		}
		gives := c.Bytes(n.SeqLen, n.Batch) - context
		if n.isOfFit {
			gives -= increaseAt(n.Bytes)
		}
		if missing := (n.Cap - gives).RoundUp(proto.MiB); gives < n.Bytes && missing > most.bytes {
			most = lack{n, missing}
		}
	}
	return most
}

// findOwnLack is findLack for one of the fit's own pieces, which is served with the increase.
func (g *Group) findOwnLack(c proto.Coefficients, needs []need) lack {
	return findLack(formulaset.Add(c, "slack", float64(g.growth())), needs, g.growthAt)
}

// growthAt is the job's growth as findLack takes it. Unlike another driver's increase, it is the same at every size.
func (g *Group) growthAt(proto.Bytes) proto.Bytes { return g.growth() }

// listNeeds returns the needs that may lie above the fit's pieces: those that it has stored, those that runs show, and
// those around the runs that have exceeded what it knew. A piece rises with an increase at least as much as any need
// below it does.
func (g *Group) listNeeds() (needs []need) {
	situation := g.situation()
	for _, piece := range g.Set.Target(proto.TargetCap) {
		needs = append(needs, lists.Map(g.NeedsAbove(piece), readStoredNeed)...)
		needs = append(needs, lists.Map(situation.NeedsAbove(piece), readNeed)...)
	}
	known := needs
	for _, higher := range situation.Higher() {
		surplus := g.findSurplus(higher.Need, known)
		if surplus.Bytes > g.findIncluded(higher) {
			needs = append(needs, g.spread(surplus.Bytes, higher)...)
		}
	}
	return needs
}

func readStoredNeed(stored formulaset.Need) need { return need{Need: stored, isOfFit: true} }

// readNeed gives a size the quota that package raises would, as far as that can be told without a replay.
func readNeed(known facts.Need) need {
	n := need{Need: formulaset.Need{Size: known.Size, Bytes: known.AtLeast()}}
	enough := max(n.Bytes, known.Unreplayed.Bytes)
	if known.Floor().Bytes > known.Result+known.Excess.Bytes {
		enough = max(enough, known.Enough)
	}
	n.isOfHighRun = n.Bytes > known.Result
	n.Cap = capOf(enough)
	return n
}

// capOf adds only the margins that every boundary gets. The others wait for the fit that a new run starts.
func capOf(boundary proto.Bytes) proto.Bytes {
	return sizing.Size(sizing.Evidence{Boundary: boundary}, cards.Card{}).Cap
}

// findSurplus returns by how much a size's runs exceed its result. Without one, they are held against its piece, raised
// to the needs of its other sizes.
func (g *Group) findSurplus(known facts.Need, needs []need) facts.Peak {
	expected := known.Expected()
	for _, c := range g.Set {
		if !known.HasResult && c.Target == proto.TargetCap && c.Domain.Contains(known.SeqLen, known.Batch) {
			others := lists.Keep(needs, func(n need) bool { return !n.isOfHighRun })
			expected = c.Bytes(known.SeqLen, known.Batch) + g.growth() + g.findOwnLack(c, others).bytes
		}
	}
	return known.Surplus(expected)
}

// findIncluded returns the excess that the fit has allowed for around a size.
func (g *Group) findIncluded(higher facts.Higher) proto.Bytes {
	if len(g.Needs()) == 0 { // the fit of an older release is made again only for a larger excess than this
		return facts.Tolerance
	}
	return higher.IncludedIn(g.Needs())
}

// spread returns the needs within a run's reach after they have grown. The stored needs are only a sample, so where a
// piece has none within that reach, one is inferred.
func (g *Group) spread(surplus proto.Bytes, from facts.Higher) (needs []need) {
	grow := func(n formulaset.Need) {
		growth := max(0, surplus-n.Excess)
		n.Bytes += growth
		n.Cap += capOf(growth)
		needs = append(needs, need{Need: n, isOfHighRun: true, isOfFit: true})
	}
	reach := from.Reach()
	for _, stored := range g.Needs() {
		if stored.Bytes > 0 && reach.Contains(stored.SeqLen, stored.Batch) {
			grow(stored)
		}
	}
	for _, c := range g.Set.Target(proto.TargetCap) {
		for _, d := range reach.Within(c.Domain) {
			if slices.ContainsFunc(needs, func(n need) bool { return d.Contains(n.SeqLen, n.Batch) }) {
				continue
			}
			least := g.inferNeed(c, facts.Size{SeqLen: d.SeqLen[0], Batch: d.Batch[0]})
			least.Excess = g.findIncluded(from)
			grow(least)
		}
	}
	return needs
}

// inferNeed returns what a size needs at least, from how far the fit's piece there can lie above the boundaries.
func (g *Group) inferNeed(piece proto.Coefficients, size facts.Size) formulaset.Need {
	fitted := piece.Bytes(size.SeqLen, size.Batch)
	least := proto.Bytes(float64(fitted) / (1 + piece.ResidualMaxRel))
	if len(g.Needs()) == 0 { // nothing says where it lies closest to them
		least = fitted - sizing.Script.ShareOf(fitted)/2
	}
	return formulaset.Need{Size: size, Bytes: least, Cap: fitted}
}

// listNeedsOfPin returns those that may lie above a pinned piece. They are inferred if none is known in its domain.
// mayRise says that something will be added to the stored ones, so that any of them may.
func (g *Group) listNeedsOfPin(pinned proto.Coefficients, mayRise bool) (needs []need) {
	d := pinned.Domain
	isInside := func(n need) bool { return d.Contains(n.SeqLen, n.Batch) }
	isKnown := g.situation().KnowsNeedIn(d) || slices.ContainsFunc(g.needs(), isInside)
	if isKnown || len(formulaset.ListNeedsIn(g.Needs(), d)) > 0 {
		stored := g.NeedsAbove(pinned)
		if mayRise {
			stored = g.Needs()
		}
		shown := g.situation().NeedsAbove(pinned)
		return slices.Concat(g.needs(), lists.Map(stored, readStoredNeed), lists.Map(shown, readNeed))
	}
	for _, piece := range g.Set.Target(proto.TargetCap) {
		for _, size := range listSharedCorners(d, piece.Domain) {
			needs = append(needs, need{Need: g.inferNeed(piece, size), isOfFit: true})
		}
	}
	return needs
}

// listNeedsOfOldFit stands in for the needs that a release before 0.11.0 did not store. Its pieces lie at least a
// margin above every need, so they are taken as they are served, less that margin.
func (g *Group) listNeedsOfOldFit(pinned proto.Coefficients) (needs []need) {
	context := formulaset.Context(pinned)
	margin := proto.MiB - 1 // amounts are whole MiB
	if g.findContextLack(pinned) == 0 {
		smallest := pinned.Bytes(pinned.Domain.SeqLen[0], pinned.Domain.Batch[0]) - context
		margin = max(margin, sizing.Script.ShareOf(smallest-g.growth()-g.findDriverInside(pinned)))
	}
	for _, piece := range g.Serve().Target(pinned.Target) {
		for _, size := range listSharedCorners(pinned.Domain, piece.Domain) {
			served := piece.Bytes(size.SeqLen, size.Batch) - context
			needs = append(needs, need{Need: formulaset.Need{Size: size, Bytes: served - margin, Cap: served}})
		}
	}
	return needs
}

func listSharedCorners(a, b proto.Domain) (corners []facts.Size) {
	for _, shared := range (formulaset.Sizes{a}).Within(b) {
		for _, length := range shared.SeqLen {
			for _, batch := range shared.Batch {
				corners = append(corners, facts.Size{SeqLen: length, Batch: batch})
			}
		}
	}
	return corners
}

// Lack returns by how much a pinned cap or reserve is too low for this group today, or 0.
func (g *Group) Lack(pinned proto.Coefficients) proto.Bytes {
	if g.standsInFor != nil && g.ownSizes.Covers(pinned.Domain) {
		return 0
	}
	if len(g.Needs()) == 0 {
		return findLack(pinned, g.listNeedsOfOldFit(pinned), g.growthAt).bytes
	}
	change, _ := g.findDriverChange()
	increaseAt := func(boundary proto.Bytes) proto.Bytes { return g.growth() + change.InsideAt(boundary) }
	needs := g.listNeedsOfPin(pinned, increaseAt(0) > 0)
	return findLack(pinned, needs, increaseAt).bytes + g.findContextLack(pinned)
}
