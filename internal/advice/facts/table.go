package facts

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Table has the facts and fits of one version of a job, on one GPU model and driver. Its cells differ in their size,
// allocator settings, kind of quota and torch. It never changes, so it needs no lock.
type Table struct {
	Origin proto.Origin
	// Group names the job. It has no CUDA, no torch and no allocator settings.
	Group proto.Group
	// Summary is that of Cells.
	Summary Summary
	// Stacks are those of the results, the newest torch first.
	Stacks []Stack
	// Fits are the stored formulas of each group, in the order of their keys.
	Fits []*Fit
	// IsInWork says that some cells have not finished.
	IsInWork bool
	sets

	sweeps []proto.MatrixID
	// hasSeveralTorches says that its results come from more than one version.
	hasSeveralTorches bool
	// learned keeps what takes a look at all facts, for the questions that follow.
	learned *cache.Cache[jobKey, *learned]
}

type sets struct {
	// Cells are those with a result, a prediction or a recording.
	Cells *Set
	// results are those with a result, by their settings. Of each size, they have only the one with the finest steps.
	results map[settingsKey]*Set
	// ran are those with a run that counts, checks the finished check runs, and misfits those that filled the card.
	ran, checks, misfits *Set
}

// settingsKey groups the cells that share their variables and their kind of quota.
type settingsKey struct {
	env  string
	kind proto.QuotaKind
}

// Stack is the torch and CUDA of some cells, and their allocator settings.
type Stack struct {
	Torch, CUDA string
	env         string
}

// EmptyTable returns that of a job which has no cell.
func EmptyTable(origin proto.Origin, g proto.Group) *Table { return newEntry(origin, g).snapshot() }

// IsSettled reports whether the table has a result or a formula.
func (t *Table) IsSettled() bool { return len(t.Fits) > 0 || len(t.results) > 0 }

// CanAnswer reports whether the table has anything that an answer could be made from. That of a misconfigured job has
// only cells without results.
func (t *Table) CanAnswer() bool { return len(t.Fits) > 0 || t.Cells != nil }

// Torches returns the versions that the table has results under.
func (t *Table) Torches() []string {
	return lists.Distinct(t.Stacks, func(s Stack) string { return s.Torch })
}

// FullTorch returns the measured version that a shortened one stands for. For none, it is that of the newest run.
func (t *Table) FullTorch(named string) string {
	if named == "" {
		return t.Summary.Torch()
	}
	for _, s := range t.Stacks {
		if s.Torch != named && answer.IsVersion(s.Torch, named) {
			return s.Torch
		}
	}
	return named
}

// Lend returns a table without cells for another job, of which only the weights and the memory outside the allocator
// are known. It keeps this table's card and torch, and must have a recording that shows that memory.
func (t *Table) Lend(group proto.Group, weights, outside proto.Bytes) *Table {
	recording := t.Summary.Outside.Newest
	run := &registry.Run{Stack: proto.Stack{Torch: recording.Torch}, Card: t.Summary.Card.newestRun.Card}
	lent := EmptyTable(t.Origin, group)
	lent.Summary = Summary{
		Outside: (&Fact{Recording: recording}).Outside(),
		Card:    CardReadings{newestRun: run},
		torch:   run,
		weights: &Recording{Meters: proto.Meters{Weights: &weights}},
	}
	lent.Summary.Outside.Most = outside
	lent.Summary.Outside.Least = outside
	return lent
}

// entry is a table while the index changes it.
type entry struct {
	origin proto.Origin
	group  proto.Group
	facts  map[proto.CellID]*Fact
	fits   map[registry.GroupKey]*Fit
	sets
	// stacks counts the results, sweeps the cells that each sweep has, and inWork those that have not finished.
	stacks map[Stack]int
	sweeps map[proto.MatrixID]int
	inWork int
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
		fits:   map[registry.GroupKey]*Fit{},
		sets:   sets{results: map[settingsKey]*Set{}},
		stacks: map[Stack]int{},
		sweeps: map[proto.MatrixID]int{},
		steps:  map[proto.Bytes]bool{},
	}
}

func (e *entry) snapshot() *Table {
	if e.table != nil {
		return e.table
	}
	e.table = &Table{
		Origin:   e.origin,
		Group:    e.group,
		Summary:  e.Cells.seal().Summary(),
		IsInWork: e.inWork > 0,
		sets: sets{
			Cells:   e.Cells.seal(),
			results: maps.Clone(e.results),
			ran:     e.ran.seal(),
			checks:  e.checks.seal(),
			misfits: e.misfits.seal(),
		},
		sweeps:  slices.Collect(maps.Keys(e.sweeps)),
		learned: &cache.Cache[jobKey, *learned]{},
	}
	for _, results := range e.results {
		results.seal()
	}
	e.table.Stacks = slices.SortedFunc(maps.Keys(e.stacks), func(a, b Stack) int {
		return cmp.Or(cmp.Compare(b.Torch, a.Torch), cmp.Compare(b.CUDA, a.CUDA))
	})
	e.table.hasSeveralTorches = len(lists.AddNew(nil, e.table.Torches()...)) > 1
	for _, key := range slices.SortedFunc(maps.Keys(e.fits), registry.GroupKey.Compare) {
		e.table.Fits = append(e.table.Fits, e.fits[key])
	}
	return e.table
}

// replace puts a fact in the place of a cell's last one. It is nil if the cell is gone.
func (e *entry) replace(id proto.CellID, f *Fact) {
	old := e.facts[id]
	if old != nil {
		delete(e.facts, id)
		e.file(old, -1, (*Set).without)
	}
	if f != nil {
		e.facts[id] = f
		e.file(f, 1, (*Set).with)
	}
	if changed := cmp.Or(f, old); changed != nil && len(e.steps) > 1 {
		e.keepFinest(changed.Size)
	}
}

// file adds a fact to the sets and counts that it belongs to, or removes it. by is 1 or -1, and move does the same.
func (e *entry) file(f *Fact, by int, move func(*Set, *Fact) *Set) {
	if f.record.Settled == nil {
		e.inWork += by
	}
	if len(f.runs) > 0 || len(f.record.Runs) > 0 || f.IsTested() {
		e.ran = move(e.ran, f)
	}
	if f.Check != nil {
		e.checks = move(e.checks, f)
	}
	if f.IsTooLarge() {
		e.misfits = move(e.misfits, f)
	}
	isPredicted := f.Prediction != nil && f.Prediction.Refused == ""
	if f.Result == nil && f.Recording == nil && !isPredicted {
		return
	}
	e.Cells = move(e.Cells, f)
	for _, id := range f.record.Sweeps {
		count(e.sweeps, id, by)
	}
	if f.Result != nil {
		e.moveResult(f, move)
		e.steps[f.Cell.Step] = true
		count(e.stacks, Stack{f.Torch, f.record.Group().CUDA, KeyOf(f.Cell.Env)}, by)
	}
}

func (e *entry) moveResult(f *Fact, move func(*Set, *Fact) *Set) {
	key := settingsKey{KeyOf(f.Cell.Env), f.Cell.QuotaKind}
	e.results[key] = move(e.results[key], f)
	if e.results[key] == nil {
		delete(e.results, key)
	}
}

// count adds to a counter, and deletes it at 0.
func count[K comparable](counters map[K]int, key K, by int) {
	counters[key] += by
	if counters[key] == 0 {
		delete(counters, key)
	}
}

// keepFinest files the results of a size again, without those that a finer one supersedes.
func (e *entry) keepFinest(size Size) {
	here := e.Cells.seal().At(size)
	for _, f := range here {
		switch {
		case f.Result == nil:
		case f.IsSuperseded(here):
			e.moveResult(f, (*Set).without)
		default:
			e.moveResult(f, (*Set).with)
		}
	}
}
