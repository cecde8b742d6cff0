// Package lift keeps stored formulas safe between fits. A fit takes a while, and the GPUs and the runs go on changing,
// so each reader raises a stored piece to what is known now. It reads no trace, so all coordinators serve the same
// terms at one raft index.
//
// Start reading at Group.Serve. findLack is the only test for "too low", for served and pinned formulas alike. Merge
// joins the groups that answer for several drivers, torches or versions of a job.
package lift

import (
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Group is one stored fit, with all that is known of its job now. It serves one goroutine.
type Group struct {
	*facts.Fit

	fleet *parts.Fleet
	table *facts.Table
	// isAsStored says that nothing raises its pieces.
	isAsStored bool
	// assumesEvenSteps leaves out the margin for steps of different sizes.
	assumesEvenSteps bool
	// standsInFor is the part that it answers for, if that has another driver or version.
	standsInFor *parts.Part
	// ownSizes are those at which that part has a formula of its own, and needs no stand-in.
	ownSizes formulaset.Sizes

	// The rest is worked out when it is first needed.
	situation func() parts.Situation
	sizes     func() formulaset.Sizes
	checks    func() []*facts.Fact
	vouched   func() facts.Vouched
	needs     func() []need
	growth    func() proto.Bytes
	takenBack func() warning.Warning
	serve     func() formulaset.Set
}

// Open returns a group as it is served today.
func Open(fleet *parts.Fleet, fit *facts.Fit) *Group {
	table := fleet.TableOf(fit.Set[0].Origin, fit.Group())
	return Group{Fit: fit, fleet: fleet, table: table}.start()
}

// OpenAsStored returns a group whose pieces stay as they were stored, as a pin needs them.
func OpenAsStored(fleet *parts.Fleet, fit *facts.Fit) *Group {
	g := Open(fleet, fit)
	g.isAsStored = true
	return g
}

func (g Group) start() *Group {
	g.situation = sync.OnceValue(g.openSituation)
	g.sizes = sync.OnceValue(g.Set.Sizes)
	g.checks = sync.OnceValue(func() []*facts.Fact { return g.situation().Checks() })
	g.vouched = sync.OnceValue(func() facts.Vouched { return models.Vouch(g.situation().Knowledge, g.checks()) })
	g.needs = sync.OnceValue(g.listNeeds)
	g.growth = sync.OnceValue(g.findGrowth)
	g.takenBack = sync.OnceValue(g.findTakenBack)
	g.serve = sync.OnceValue(g.liftAll)
	return &g
}

// forPart returns the group as it answers for a part, whose own runs then count too. ownSizes are those that the part
// has other formulas for.
func (g *Group) forPart(part parts.Part, ownSizes formulaset.Sizes) *Group {
	if part.OwnTable() == g.table {
		return g
	}
	standIn := *g
	standIn.standsInFor = &part
	standIn.ownSizes = ownSizes
	return standIn.start()
}

// openSituation also takes in the runs of the job's newer versions, as long as this formula answers for those.
func (g *Group) openSituation() parts.Situation {
	group := g.Group()
	settings := facts.Settings{Env: group.Env, Kind: g.Set[0].QuotaKind, Torch: group.Torch}
	situation := g.fleet.Open(g.table, settings)
	hasCap := func(version proto.Workload) bool { return g.fleet.HasCapLike(g.Fit, version) }
	others := g.fleet.ListSuccessors(g.table, hasCap)
	if part := g.standsInFor; part != nil && part.OwnTable() != nil {
		others = lists.AddNew(others, part.OwnTable())
	}
	for _, other := range others {
		situation.Knowledge = g.fleet.WithRunsOf(situation.Knowledge, other)
	}
	return situation
}

// HasCap reports whether the fit has more than peaks.
func (g *Group) HasCap() bool {
	return len(g.Sizes()) > 0
}

// Sizes returns those that the fit has a cap for.
func (g *Group) Sizes() formulaset.Sizes { return g.sizes() }

// Serve returns the group's formulas, raised until they hold on today's GPUs and for every run so far. Each cap and
// reserve has its warnings. The caller must not change the set.
func (g *Group) Serve() formulaset.Set { return g.serve() }

func (g *Group) liftAll() formulaset.Set {
	set := slices.Clone(formulaset.Set(g.Items()))
	lacks := map[proto.Domain]lack{}
	if !g.isAsStored {
		lacks = g.findLacks()
	}
	for i, c := range set {
		switch {
		case !c.IsLimit():
		case g.isAsStored:
			set[i] = g.addDriverChange(formulaset.Warn(c))
		default:
			set[i] = g.lift(c, lacks)
		}
	}
	if g.isAsStored {
		return set
	}
	return g.addSizeDoubts(set)
}

// addSizeDoubts gives the sizes that are not in doubt pieces of their own.
func (g *Group) addSizeDoubts(set formulaset.Set) formulaset.Set {
	doubts := models.FindSizeDoubts(g.situation().Knowledge)
	for _, doubt := range doubts {
		set = set.CutAt(doubt.Except)
	}
	for i, c := range set {
		if warnings := doubts.In(c.Domain); len(warnings) > 0 {
			set[i] = formulaset.Warn(c, warnings...)
		}
	}
	return set
}

// doubtBands warns of a cell in a domain whose fail bands nothing has shown, unless the stored cap lies above them all.
func (g *Group) doubtBands(d proto.Domain) warning.Warning {
	known := g.situation().Knowledge
	for cell := range known.SelectOnlyBisected(d) {
		isTooClose := func(c proto.Coefficients) bool {
			isOfCell := c.Domain.Contains(cell.SeqLen, cell.Batch)
			return isOfCell && !cell.IsUnhinderedBy(proto.QuotaAllocator, c.Bytes(cell.SeqLen, cell.Batch))
		}
		if !cell.MayBeReplayed() && slices.ContainsFunc(g.Set.Target(proto.TargetCap), isTooClose) {
			return wording.BandsUnknownInRange(cell.SeqLen, cell.Batch)
		}
	}
	return warning.Warning{}
}

// findLacks returns the pieces of the fit that are too low, by their domain.
func (g *Group) findLacks() map[proto.Domain]lack {
	lacks := map[proto.Domain]lack{}
	for _, c := range g.Set.Target(proto.TargetCap) {
		if found := g.findOwnLack(c, g.needs()); found.bytes > 0 {
			lacks[c.Domain] = found
		}
	}
	return lacks
}

// IsTooLow reports whether a stored piece has to be raised for what one of its sizes needs.
func (g *Group) IsTooLow() bool { return len(g.findLacks()) > 0 }

// lift raises one cap or reserve. lacks has the pieces of the fit that are too low.
func (g *Group) lift(c proto.Coefficients, lacks map[proto.Domain]lack) proto.Coefficients {
	var warnings warning.List
	if formulaset.IsDraft(c) || g.hasLostItsCells() {
		warnings = formulaset.Warnings(c)
	} else {
		warnings = models.ListDoubts(g.situation().Knowledge, g.Extend(g.vouched(), c), g.checks(), c.Domain)
		if len(warnings) == 0 && g.awaitsFit(c) {
			warnings = warnings.With(wording.Untested())
		}
	}
	warnings = warnings.With(g.doubtTorch())
	warnings = g.fleet.NameUnswept(g.situation(), c.Domain, warnings)
	warnings = warnings.With(g.listMisfits(c.Domain)...).With(g.takenBack())
	if found, isTooLow := lacks[c.Domain]; isTooLow {
		c = formulaset.Add(c, "slack", float64(found.bytes))
		warnings = warnings.With(wording.RaisedPiece(found.SeqLen, found.Batch, found.bytes))
	} else if len(lacks) > 0 {
		warnings = warnings.With(wording.MissedRun())
	}
	warnings = warnings.With(g.findHighRun(c.Domain))
	warnings = warnings.With(models.ListHabitWarnings(g.situation().Knowledge)...).With(g.doubtBands(c.Domain))
	c, change := g.raiseToGPUs(g.allowForUnevenSteps(c))
	c = formulaset.Add(c, "slack", float64(g.findNewNoise()))
	warnings = warnings.With(change.Warning(c.Group.Driver, g.listIncreases()))
	warnings = warnings.With(wording.Simulated(c.Origin, c.Group.Driver))
	c = g.addDriverChange(c)
	return formulaset.WithWarnings(c, g.advise(warnings.With(g.findOverCard(c))))
}

// doubtTorch warns of a fit whose version of torch has no result, so that all it knows comes from another.
func (g *Group) doubtTorch() warning.Warning {
	own := g.Group().Torch
	measured := g.situation().MeasuredTorch
	if own == "" || measured == "" || own == measured {
		return warning.Warning{}
	}
	return wording.StandInTorch(own, measured)
}

// advise mends the remedies of some warnings, for the GPUs that the group answers for.
func (g *Group) advise(warnings warning.List) warning.List {
	at := g.situation().Place()
	if g.standsInFor != nil {
		at = at.On(*g.standsInFor)
	}
	return g.fleet.Advise(at, warnings)
}

// ListPinDoubts returns the warnings that a pinned piece gets from the group today. Its stored verdict says how far
// check runs have reached, unless those had another torch, or may have been deleted since the last fit. A later miss
// shows in Lack.
func (g *Group) ListPinDoubts(pinned proto.Coefficients) warning.List {
	d := pinned.Domain
	doubts := g.listMisfits(d).With(g.takenBack(), g.doubtRoomForNoise(pinned))
	if g.IsDraft() { // its torch or driver is new, and is still being tested
		doubts = doubts.With(wording.Untested())
	}
	vouched := g.situation().Vouched().WithoutChecks()
	isOfOtherTorch := pinned.Group.Torch != g.Group().Torch
	if isOfOtherTorch || g.fleet.HasRemovedSince(g.Index) {
		vouched = g.Extend(g.vouched(), pinned)
	}
	if !g.hasLostItsCells() {
		doubts = doubts.With(models.ListDoubts(g.situation().Knowledge, vouched, nil, d)...)
	}
	known := g.situation().Knowledge
	doubts = doubts.With(models.ListHabitWarnings(known).Doubts()...)
	doubts = doubts.With(models.FindSizeDoubts(known).In(d)...).With(g.doubtBands(d))
	hasGrown := g.growth() > 0
	if hasGrown || (!g.situation().GPUs.IsZero() && g.findContext().change.IsOutOfDate()) {
		doubts = doubts.With(wording.OutOfDate(g.Group().Driver, 0, g.listIncreases().LastGrownRun()))
	}
	if g.standsInFor != nil && len(formulaset.Sizes{d}.Without(g.ownSizes...)) > 0 {
		doubts = doubts.With(g.standsInFor.Warnings(g.key())...)
	}
	return g.advise(doubts)
}

// hasLostItsCells reports whether only the stored verdict tells how the fleet has tested its formula.
func (g *Group) hasLostItsCells() bool {
	return g.table.Cells == nil && g.table.Origin != proto.OriginImported
}

func (g *Group) key() parts.Key { return parts.Key{Table: g.table, Torch: g.Group().Torch} }

// listMisfits warns of each hole that reaches into a piece, also if the size that filled the card lies below the piece.
func (g *Group) listMisfits(d proto.Domain) (warnings warning.List) {
	for _, hole := range g.situation().Holes() {
		at := hole.Misfit.Size
		if d.Contains(at.SeqLen, at.Batch) || len(hole.Larger().Within(d)) > 0 {
			warnings = warnings.With(wording.PieceWithMisfit(at.SeqLen, at.Batch))
		}
	}
	return warnings
}

// findHighRun names the run that holds a piece up most, if there is one.
func (g *Group) findHighRun(d proto.Domain) warning.Warning {
	highest := facts.Peak{Bytes: facts.Tolerance}
	for _, higher := range g.situation().Higher() {
		surplus := g.findSurplus(higher.Need, g.needs())
		if surplus.Bytes > highest.Bytes && len(higher.Reach().Within(d)) > 0 {
			highest = surplus
		}
	}
	if highest.Bytes == facts.Tolerance {
		return warning.Warning{}
	}
	return wording.HighRun(highest.Run, highest.Bytes)
}

// findOverCard returns a warning if a piece gives more than the card has at its largest size.
func (g *Group) findOverCard(c proto.Coefficients) warning.Warning {
	situation := g.situation()
	process := c.Bytes(c.Domain.SeqLen[1], c.Domain.Batch[1])
	if c.Target == proto.TargetCap {
		process += situation.Summary.Outside.Most
	}
	if card := situation.CardTotal(); card > 0 && process > card {
		return wording.PieceOverCard(card)
	}
	return warning.Warning{}
}
