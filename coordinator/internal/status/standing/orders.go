package standing

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Order is a sweep to start, on one GPU model, driver and torch.
type Order struct {
	// Of is the sweep whose matrix it belongs to.
	Of    *registry.Sweep
	Cells []proto.Cell
	// Remeasure says that the cells have outdated results. Otherwise some are missing, and the others stay as they are.
	// An outdated cell that is being measured again already does not start over.
	Remeasure bool
}

// Sweep returns the order as a submission, without its id.
func (o Order) Sweep(view registry.View) registry.AddSweep {
	old := o.Of
	on := proto.Stack{GPU: o.Cells[0].GPU, Driver: o.Cells[0].Driver}
	add := registry.AddSweep{
		Name:          old.Name,
		Origin:        old.Origin,
		Search:        old.Search,
		Source:        old.Source,
		Set:           listOwnOverrides(old),
		Cells:         o.Cells,
		Remeasure:     o.Remeasure,
		KeepVariation: o.Remeasure,
		CatchUp:       &registry.CatchUp{Setups: SetupsOn(view, old.Origin, on), ForOthers: o.isForOthers(view)},
	}
	if o.Remeasure {
		add.Cells, add.CatchUp.Shared = o.addSharedCells(view)
	}
	if old.IsForReport() {
		add.Reported = &registry.ReportedSize{}
		add.Rollout = &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: triggerOf(old).Kind}}
	}
	return add
}

// isForOthers reports whether the order's own matrix wants none of its cells.
func (o Order) isForOthers(view registry.View) bool {
	if !o.Remeasure {
		return !AsksForAnswers(o.Of)
	}
	return !slices.ContainsFunc(o.Cells, func(c proto.Cell) bool {
		return IsAskedBy(view, o.Of, view.Records.Get(registry.Key{Origin: o.Of.Origin, Cell: c.ID()}))
	})
}

// FindOwner returns the sweep under whose matrix a cell is measured again: the newest that asks for it, or else the
// newest of any kind but a repeat.
func FindOwner(view registry.View, r *registry.Record) *registry.Sweep {
	owner := view.Sweeps[r.Sweeps[0]]
	for _, id := range r.Sweeps {
		sweep := view.Sweeps[id]
		if asksFor(sweep, r.Key.Cell) || (!asksFor(owner, r.Key.Cell) && triggerOf(sweep).Repeats == 0) {
			owner = sweep
		}
	}
	return owner
}

// orderBook collects cells into orders.
type orderBook struct {
	*judge
	// upTo is the highest state of the cells that run.
	upTo      state
	orders    []Order
	positions map[orderKey]int
}

// orderKey keeps apart what one sweep cannot have, or what could then not be compared with an earlier one.
type orderKey struct {
	of        proto.MatrixID
	stack     proto.Stack
	rank      int
	remeasure bool
}

// listOrders returns the outdated cells first, so that no missing one is predicted from them. isWanted has the wishes
// that were not dismissed, and says whether each is behind.
func (j *judge) listOrders(jobs []*job, isWanted map[*wish]bool, upTo state) []Order {
	b := orderBook{judge: j, upTo: upTo, positions: map[orderKey]int{}}
	for _, of := range jobs {
		b.addOutdated(lists.Keep(of.wishes, func(w *wish) bool { return isWanted[w] }))
	}
	for _, of := range jobs {
		isJobWanted := slices.ContainsFunc(of.wishes, func(w *wish) bool { return isWanted[w] })
		for _, w := range of.wishes {
			for _, g := range w.listGaps() {
				if isWanted[w] || (isJobWanted && g.holdsUpOthers) {
					b.addMissing(w, g)
				}
			}
		}
	}
	for _, of := range jobs {
		b.addVouched(of.wishes, isWanted)
	}
	return b.orders
}

// addVouched orders the cells that others vouch for. Their answers are trusted as predictions, but a matrix may list a
// size just because a prediction would miss what happens there.
func (b *orderBook) addVouched(wishes []*wish, isWanted map[*wish]bool) {
	for _, w := range wishes {
		if _, mayRun := isWanted[w]; !mayRun {
			continue
		}
		for _, g := range w.vouched {
			b.addMissing(w, g)
		}
	}
}

// addOutdated orders all cells that some wishes for one job rest on, also those of cancelled and dismissed sweeps.
func (b *orderBook) addOutdated(wishes []*wish) {
	isModelDone := map[string]bool{}
	for _, w := range wishes {
		for _, l := range w.lags {
			if isModelDone[l.model] {
				continue
			}
			isModelDone[l.model] = true
			for _, c := range l.outdated {
				b.addOutdatedCell(c, wishes)
			}
		}
	}
}

// addOutdatedCell orders a cell for each listed matrix that has it. It runs once: later sweeps find it in work.
func (b *orderBook) addOutdatedCell(c outdatedCell, wishes []*wish) {
	record := b.View.Records.Get(c.Key) // the judgement may be older
	if !c.canRun() || record != c.Record {
		return
	}
	isListed := func(r *request) bool {
		return slices.ContainsFunc(wishes, func(w *wish) bool { return w.request == r })
	}
	listed := lists.Keep(b.requestsOf(record), isListed)
	isDue := c.state <= b.upTo
	if isDue && len(listed) == 0 {
		b.add(FindOwner(b.View, record), c.hosts, true, c.Cell)
	}
	for _, sameName := range lists.Group(listed, func(r *request) string { return r.name }) {
		r := sameName[0]
		if isDue || (c.state == running && hasMissed(b.View, r.name, record)) {
			b.add(r.newest(), c.hosts, true, c.Cell)
		}
	}
}

func (b *orderBook) addMissing(w *wish, g gap) {
	isDue := func(c lackingCell) bool { return c.state <= b.upTo || c.runsForOthers }
	if g.copyState != done || !g.takeCells() || !slices.ContainsFunc(g.lacking, isDue) {
		return
	}
	cells := slices.Clone(g.ready)
	if b.upTo >= failed {
		cells = append(cells, g.failing...)
	}
	for _, c := range g.lacking {
		if isDue(c) || c.state == running {
			cells = append(cells, c.Cell)
		}
	}
	b.add(w.newest(), g.hosts, false, cells...)
}

func (b *orderBook) add(owner *registry.Sweep, h *hosts, remeasure bool, cells ...proto.Cell) {
	key := orderKey{owner.ID, stackOf(cells[0]), h.rank, remeasure}
	at, exists := b.positions[key]
	if !exists {
		at = len(b.orders)
		b.positions[key] = at
		b.orders = append(b.orders, Order{Of: owner, Remeasure: remeasure})
	}
	b.orders[at].Cells = append(b.orders[at].Cells, cells...)
}
