package lift

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// context is what a job holds outside the allocator on the GPUs as they are now.
type context struct {
	// shows is the test for the cells that show it, and bytes the most that any of them would hold.
	shows  func(*facts.Traits) bool
	bytes  proto.Bytes
	change raises.GPUChange
	// mayFall says that every recording has a baseline, so that a formula may be lowered to bytes.
	mayFall bool
	cover   cover.Part
}

// findContext reads the recordings of the group's torch, or all if that has none. As for a quota, any allocator
// settings count.
func (g *Group) findContext() context {
	torch := g.Group().Torch
	return parts.Remember(g.fleet, parts.MemoKey{"context", g.table, torch}, func() context {
		situation := g.situation()
		shows := func(t *facts.Traits) bool { return t.IsRecorded && t.Torch == torch }
		if !g.table.Cells.Overview().Any(shows) {
			shows = func(*facts.Traits) bool { return true }
		}
		cells := g.table.Cells.Overview().Keep(shows)
		examples := cells.Examples()
		claim := situation.Describe(torch)
		bytes := raises.MostOutside(situation.GPUs, claim, examples...)
		return context{
			shows:   shows,
			bytes:   bytes,
			change:  raises.FindGPUChange(situation.GPUs, claim, examples, proto.QuotaAllocator),
			mayFall: bytes > 0 && !cells.Any(func(t *facts.Traits) bool { return t.LacksBaseline }),
			cover:   situation.Cover(claim, examples),
		}
	})
}

// raiseToGPUs returns a cap or reserve with today's context, and with what jobs have come to need more inside the
// allocator.
func (g *Group) raiseToGPUs(c proto.Coefficients) (proto.Coefficients, raises.GPUChange) {
	if g.situation().GPUs.IsZero() {
		return c, raises.GPUChange{}
	}
	today := g.findContext()
	added := today.change
	added.Inside = g.growth()
	added.Outside = 0
	if c.Target == proto.TargetReserve && formulaset.Context(c) > 0 {
		c = formulaset.WithContext(c, today.update(formulaset.Context(c)))
		added.Outside = today.change.Outside.RoundUp(proto.DefaultStep)
	}
	return formulaset.Add(c, "slack", float64(added.Inside)), added
}

// update returns a reserve's context for the GPUs as they are now. It is set and not added to, because the fit may have
// seen other recordings than there are now. A change within the tolerance is noise and makes no new revision, unless a
// GPU needs more than the recordings.
func (today context) update(fitted proto.Bytes) proto.Bytes {
	wanted := withMargin(today.bytes)
	more := wanted - fitted
	rises := more > facts.Tolerance || (more > 0 && today.change.Outside > 0)
	falls := more < -facts.Tolerance && today.mayFall
	if rises || falls {
		return wanted
	}
	return fitted
}

func withMargin(outside proto.Bytes) proto.Bytes {
	return (outside + sizing.OutsidePyTorch.Fixed()).RoundUp(proto.DefaultStep)
}

// listIncreases returns those that the fit does not include.
func (g *Group) listIncreases() cover.IncreaseList {
	situation := g.situation()
	return situation.IncreasesSince(facts.Lowest(situation.OldestRun(), g.Since()))
}

// findGrowth returns what every size needs more inside the allocator than when it was measured.
func (g *Group) findGrowth() proto.Bytes {
	situation := g.situation()
	claim := situation.Describe(g.Group().Torch)
	claim.InsideIncrease = g.listIncreases().Inside(0)
	return situation.GPUs.RaiseInside(claim).RoundUp(proto.DefaultStep)
}

// findContextLack returns by how much a pinned reserve's context must rise, if today's at its own sizes has used up all
// of its margin. A job may fill its cap, so spare room in that does not help.
func (g *Group) findContextLack(pinned proto.Coefficients) proto.Bytes {
	if pinned.Target != proto.TargetReserve {
		return 0
	}
	situation := g.situation()
	shows := g.findContext().shows
	cells := g.table.Cells.OverviewOf(pinned.Domain).Keep(shows)
	if !cells.Outside().IsKnown() {
		cells = g.table.Cells.Overview().Keep(shows)
	}
	today := raises.MostOutside(situation.GPUs, situation.Describe(g.Group().Torch), cells.Examples()...)
	if change, isStandIn := g.findDriverChange(); isStandIn {
		today += change.Outside
	}
	has := formulaset.Context(pinned)
	if today > 0 && has <= today.RoundUp(proto.DefaultStep) {
		return withMargin(today) - has
	}
	return 0
}

// findDriverChange returns false unless the group stands in for another driver.
func (g *Group) findDriverChange() (raises.DriverChange, bool) {
	part := g.standsInFor
	if part == nil || part.Driver.Version == g.Group().Driver {
		return raises.DriverChange{}, false
	}
	torch := g.Group().Torch
	key := parts.MemoKey{"driver change", g.table, torch, g.Set[0].QuotaKind, part.Driver.Version}
	return parts.Remember(g.fleet, key, func() raises.DriverChange {
		cells := g.table.Cells.Overview().Examples()
		return raises.FindDriverChange(g.fleet, g.situation(), part.Driver.Version, torch, cells)
	}), true
}

func (g *Group) findDriverInside(c proto.Coefficients) proto.Bytes {
	change, _ := g.findDriverChange()
	largest := c.Bytes(c.Domain.SeqLen[1], c.Domain.Batch[1]) - formulaset.Context(c)
	return change.InsideAt(largest).RoundUp(proto.DefaultStep)
}

// addDriverChange adds what a piece needs more under the driver that the group stands in for.
func (g *Group) addDriverChange(c proto.Coefficients) proto.Coefficients {
	change, isStandIn := g.findDriverChange()
	if !isStandIn {
		return c
	}
	c = formulaset.Add(c, "slack", float64(g.findDriverInside(c)))
	if c.Target == proto.TargetReserve {
		c = formulaset.Add(c, "context", float64(change.Outside.RoundUp(proto.DefaultStep)))
	}
	return c
}

// cover returns what package cover holds against each GPU.
func (g *Group) cover() cover.Part {
	situation := g.situation()
	part := cover.Part{Claim: situation.Describe(g.Group().Torch)}
	if len(situation.GPUs.Groups) > 0 && g.table.Cells != nil { // else its sweeps were removed, and only a pin keeps it
		part = g.findContext().cover
	}
	part.Question.Sizes = g.Sizes().Span()
	return part
}
