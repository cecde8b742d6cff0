package facts

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// entry is a table while the index changes it.
type entry struct {
	origin proto.Origin
	group  proto.Group
	facts  map[proto.CellID]*Fact
	contents
	// traits has one copy of each that a cell has had.
	traits map[Traits]*Traits
	// stacks counts the results, sweeps the cells that each sweep has, and inWork those that have not finished.
	stacks map[Stack]int
	sweeps map[proto.MatrixID]int
	inWork int
	// openSweeps counts those again, by their sweeps.
	openSweeps map[proto.MatrixID]int
	// untouched counts the cells that have no fact; see isUntouched.
	untouched int
	// steps has every step that a result has had.
	steps map[proto.Bytes]bool
	// table is nil if the entry has changed since its last snapshot.
	table *Table
}

func newEntry(origin proto.Origin, g proto.Group) *entry {
	g.Env = proto.Cell{Env: g.Env}.ProgramEnv()
	g.CUDA = ""
	g.Torch = ""
	return &entry{
		origin: origin,
		group:  g,
		facts:  map[proto.CellID]*Fact{},
		contents: contents{
			byEnv:   map[string]*Set{},
			results: map[settingsKey]*Set{},
			fits:    map[string][]*Fit{},
			changes: &changeLog{},
		},
		traits: map[Traits]*Traits{},
		stacks: map[Stack]int{},
		sweeps: map[proto.MatrixID]int{},
		steps:  map[proto.Bytes]bool{},

		openSweeps: map[proto.MatrixID]int{},
	}
}

func (e *entry) snapshot() *Table {
	if e.table != nil {
		return e.table
	}
	t := &Table{
		Origin:   e.origin,
		Group:    e.group,
		Summary:  e.Cells.seal().Summary(),
		IsInWork: e.inWork > 0,
		contents: e.contents,
		sweeps:   slices.Collect(maps.Keys(e.sweeps)),
		version:  e.changes.version(),
		reach:    &lazyReach{},
	}
	t.openSweeps = slices.Sorted(maps.Keys(e.openSweeps))
	t.unlisted.seal()
	t.tried.seal()
	t.byEnv = sealAll(e.byEnv)
	t.results = sealAll(e.results)
	t.Stacks = slices.SortedFunc(maps.Keys(e.stacks), func(a, b Stack) int {
		return cmp.Or(cmp.Compare(b.Torch, a.Torch), cmp.Compare(b.CUDA, a.CUDA))
	})
	t.hasSeveralTorches = len(lists.AddNew(nil, t.Torches()...)) > 1
	e.table = t
	return t
}

// sealAll returns a copy of a map of sets, which may be read.
func sealAll[K comparable](sets map[K]*Set) map[K]*Set {
	for _, s := range sets {
		s.seal()
	}
	return maps.Clone(sets)
}

// replace puts a fact in the place of a cell's last one. It is nil if the cell is gone.
func (e *entry) replace(id proto.CellID, f *Fact) {
	old := e.facts[id]
	if old != nil {
		delete(e.facts, id)
		e.file(old, -1, (*Set).without)
	}
	if f != nil {
		f.Traits = e.share(f.Traits)
		f.overview = Overview{f.asAlike()}
		e.facts[id] = f
		e.file(f, 1, (*Set).with)
	}
	if changed := cmp.Or(f, old); changed != nil && len(e.steps) > 1 {
		e.keepFinest(changed)
	}
}

// isUntouched reports whether a cell has only been submitted, and perhaps cancelled. It shows nothing about its job, so
// it is only counted. Questions would otherwise wait until all cells of a large submission have been read.
func isUntouched(r *registry.Record) bool {
	if r == nil || r.Check != nil || r.Recheck != nil {
		return false
	}
	hasPast := len(r.Earlier) > 0 || len(r.Carried) > 0 || r.Variation != nil
	hasBegun := len(r.Runs) > 0 || r.Prediction != nil
	isOpen := r.Settled == nil || r.Settled.State == proto.CellCancelled
	return isOpen && !hasPast && !hasBegun
}

// countUntouched adds a record to the counts if it is untouched, or removes it. by is 1 or -1.
func (e *entry) countUntouched(r *registry.Record, by int) {
	if !isUntouched(r) {
		return
	}
	e.untouched += by
	if r.Settled == nil {
		e.inWork += by
	}
}

// share returns the table's one copy of some traits.
func (e *entry) share(t *Traits) *Traits {
	if e.traits[*t] == nil {
		numbered := *t
		numbered.number = len(e.traits)
		e.traits[*t] = &numbered
	}
	return e.traits[*t]
}

// file adds a fact to the sets and counts that it belongs to, or removes it. by is 1 or -1, and move does the same.
func (e *entry) file(f *Fact, by int, move func(*Set, *Fact) *Set) {
	if f.record.Settled == nil {
		e.inWork += by
	}
	t := f.Traits
	switch {
	case t.isListed:
		e.Cells = move(e.Cells, f)
		for _, id := range f.record.Sweeps {
			count(e.sweeps, id, by)
		}
	case t.hasRun:
		e.unlisted = move(e.unlisted, f)
	case !t.isCheck: // nothing is known of it
		return
	}
	e.changes.add(f.Size, len(e.facts))
	moveIn(e.byEnv, f.env, f, move)
	if t.isCheck || t.isTooLarge {
		e.tried = move(e.tried, f)
	}
	if t.HasResult {
		moveIn(e.results, f.settingsKey(), f, move)
		e.steps[f.Cell.Step] = true
		count(e.stacks, Stack{f.Torch, f.record.Group().CUDA}, by)
	}
}

// moveIn adds a fact to one of some sets, or removes it. It deletes the set once that is empty.
func moveIn[K comparable](sets map[K]*Set, key K, f *Fact, move func(*Set, *Fact) *Set) {
	sets[key] = move(sets[key], f)
	if sets[key] == nil {
		delete(sets, key)
	}
}

// count adds to a counter, and deletes it at 0.
func count[K comparable](counters map[K]int, key K, by int) {
	counters[key] += by
	if counters[key] == 0 {
		delete(counters, key)
	}
}

// keepFinest files the results with a cell's size and variables again, without those that a finer one supersedes.
func (e *entry) keepFinest(changed *Fact) {
	here := e.byEnv[changed.env].seal().At(changed.Size)
	for _, f := range here {
		switch {
		case f.Result == nil:
		case f.IsSuperseded(here):
			moveIn(e.results, f.settingsKey(), f, (*Set).without)
		default:
			moveIn(e.results, f.settingsKey(), f, (*Set).with)
		}
	}
}

// fileFit adds a group's stored formulas, or removes them. by is 1 or -1. Snapshots keep the old map and the old list.
func (e *entry) fileFit(set *registry.CoefficientSet, by int) {
	env := KeyOf(set.Models[0].Group.Env)
	own := lists.Keep(e.fits[env], func(f *Fit) bool { return f.stored != set })
	if by > 0 {
		own = append(own, newFit(set))
	}
	slices.SortFunc(own, func(a, b *Fit) int { return a.Key.Compare(b.Key) })
	e.fits = maps.Clone(e.fits)
	e.fits[env] = own
	if len(own) == 0 {
		delete(e.fits, env)
	}
}
