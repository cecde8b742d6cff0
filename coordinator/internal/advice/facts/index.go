package facts

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Index keeps the tables of a registry from one question to the next, so that a question need not read all records.
// Each use first applies the differences from the view that it saw last, even if that one was newer. The zero value is
// ready, and safe for concurrent use.
type Index struct {
	// Visits, if it is set before the first use, counts the cells that questions look at. That is a measure of their
	// work which no other load on the machine changes.
	Visits *atomic.Int64

	searches cache.Cache[searchKey, *keptSearch]
	spans    cache.Cache[spanKey, formulaset.Sizes]

	mu sync.Mutex // guards the rest, and the contents of the entries
	seen
	// eras come from the increases of all views so far.
	eras    cover.Eras
	entries map[workloadKey]map[variantKey]*entry
	catalog catalog
	limits  keptLimits
	// drivers counts the entries that can answer, and created all that there have been.
	drivers map[SweptDriver]int
	created int
}

// seen is what an index has read of its last view.
type seen struct {
	records      registry.Records
	coefficients map[registry.GroupKey]*registry.CoefficientSet
	history      map[registry.GroupKey][]*registry.CoefficientSet
	increases    registry.Increases
}

// SweptDriver is a GPU model and driver of which some table can answer.
type SweptDriver struct {
	Origin      proto.Origin
	GPU, Driver string
	// IsSettled is that of the table.
	IsSettled bool
}

// The index has two levels of keys: the workload, which every question names, and the rest.
type (
	workloadKey struct {
		origin proto.Origin
		name   string
	}
	variantKey struct {
		gpu, driver, params, programEnv string
		chunkSize                       int
	}
)

func keysOf(origin proto.Origin, g proto.Group) (workloadKey, variantKey) {
	return workloadKey{origin, g.Workload.Name}, variantKey{
		gpu:        g.GPU,
		driver:     g.Driver,
		params:     KeyOf(g.Workload.Params),
		programEnv: KeyOf(proto.Cell{Env: g.Env}.ProgramEnv()),
		chunkSize:  g.ChunkSize,
	}
}

// KeyOf turns parameters or variables into a string, for use as a map key. Different maps give different strings.
func KeyOf(m map[string]string) string {
	if len(m) == 0 {
		return ""
	}
	var key []byte
	for _, name := range slices.Sorted(maps.Keys(m)) {
		key = append(strconv.AppendQuote(key, name), ':')
		key = append(strconv.AppendQuote(key, m[name]), ' ')
	}
	key[len(key)-1] = ']'
	return string(key)
}

// Reader finds the tables of one view of the registry.
type Reader struct {
	View registry.View
	// Index must not be nil.
	Index *Index
}

// lock brings the index up to date with the view. The caller must unlock it.
func (r Reader) lock() *Index {
	r.Index.mu.Lock()
	r.Index.followLocked(r.View)
	return r.Index
}

// Tables returns those of one workload, in no order.
func (r Reader) Tables(origin proto.Origin, workload string) (tables []*Table) {
	x := r.lock()
	defer x.mu.Unlock()
	for _, e := range x.entries[workloadKey{origin, workload}] {
		tables = append(tables, e.snapshot())
	}
	return tables
}

// AllTables returns those of all workloads, in no order.
func (r Reader) AllTables(origin proto.Origin) (tables []*Table) {
	x := r.lock()
	defer x.mu.Unlock()
	for workload, variants := range x.entries {
		if workload.origin != origin {
			continue
		}
		for _, e := range variants {
			tables = append(tables, e.snapshot())
		}
	}
	return tables
}

// TableOf returns the table that a group's cells belong to. It is empty if the fleet has none.
func (r Reader) TableOf(origin proto.Origin, g proto.Group) *Table {
	workload, variant := keysOf(origin, g)
	x := r.lock()
	defer x.mu.Unlock()
	if e := x.entries[workload][variant]; e != nil {
		return e.snapshot()
	}
	return EmptyTable(origin, g)
}

// ListWorkloads returns the origins of each workload of which the fleet has cells or formulas, in no order.
func (r Reader) ListWorkloads() map[string][]proto.Origin {
	x := r.lock()
	defer x.mu.Unlock()
	origins := map[string][]proto.Origin{}
	for workload, variants := range x.entries {
		if len(variants) > 0 {
			origins[workload.name] = append(origins[workload.name], workload.origin)
		}
	}
	return origins
}

// ListSweptDrivers returns those of all origins, in no order.
func (r Reader) ListSweptDrivers() []SweptDriver {
	x := r.lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(x.drivers))
}

// FirstAsked returns the raft index of a table's first sweep. Its formulas remember that when the sweep is removed.
func (r Reader) FirstAsked(t *Table) uint64 {
	first := uint64(math.MaxUint64)
	for _, fits := range t.fits {
		for _, fit := range fits {
			first = min(first, fit.stored.Asked)
		}
	}
	for _, id := range t.sweeps {
		if sweep := r.View.Sweeps[id]; sweep != nil {
			first = min(first, sweep.Index)
		}
	}
	return first
}

// LastAsked returns the raft index of a table's newest sweep that was not cancelled, or 0.
func (r Reader) LastAsked(t *Table) (last uint64) {
	for _, id := range t.sweeps {
		if sweep := r.View.Sweeps[id]; sweep != nil && !sweep.Cancelled {
			last = max(last, sweep.Index)
		}
	}
	return last
}

func (x *Index) followLocked(view registry.View) {
	if x.entries == nil {
		x.resetLocked()
	}
	x.followIncreasesLocked(view.Inventory.Increases)
	var known recentKeys
	for before, after := range view.Records.Since(x.records) {
		r := cmp.Or(after, before)
		x.changeLocked(known.find(r.Key.Origin, r.Group()), func(e *entry) {
			e.countUntouched(before, -1)
			e.countUntouched(after, 1)
			e.countOpen(before, -1)
			e.countOpen(after, 1)
			e.replace(r.Key.Cell, x.readLocked(view, after))
		})
	}
	x.followFitsLocked(view)
	x.seen = seen{view.Records, view.Coefficients, view.History, view.Inventory.Increases}
}

func (x *Index) resetLocked() {
	x.seen = seen{}
	x.entries = map[workloadKey]map[variantKey]*entry{}
	x.catalog = newCatalog()
	x.drivers = map[SweptDriver]int{}
}

// followIncreasesLocked starts again if there is a new era, since that changes the traits of the cells.
func (x *Index) followIncreasesLocked(now registry.Increases) {
	if now.IsSame(x.increases) {
		return
	}
	if eras := x.eras.With(now); len(eras) > len(x.eras) {
		x.eras = eras
		x.resetLocked()
	}
}

// readLocked returns nil for nil, for an untouched cell, and for the cell of a spot check, which Reader.Open adds.
func (x *Index) readLocked(view registry.View, newest *registry.Record) *Fact {
	if newest == nil || newest.Recheck != nil || isUntouched(newest) {
		return nil
	}
	f := Read(view.WithLastResult(newest))
	f.Traits.gpu = f.Measurement.Likeness(x.eras)
	f.Traits.lacksTestRuns = f.lacksTestRuns(view.Settlements[newest.Key])
	f.visits = x.Visits
	return f
}

func (x *Index) followFitsLocked(view registry.View) {
	newest := func(set *registry.CoefficientSet) *registry.CoefficientSet { return set }
	followSets(x.coefficients, view.Coefficients, newest, x.fileFitLocked)
	oldest := func(sets []*registry.CoefficientSet) *registry.CoefficientSet { return cmp.Or(sets...) }
	followSets(x.history, view.History, oldest, x.catalog.countGroup)
}

func (x *Index) fileFitLocked(key registry.GroupKey, set *registry.CoefficientSet, by int) {
	x.catalog.countFit(key, set, by)
	x.changeLocked(withKeys(key.Origin, set.Models[0].Group), func(e *entry) { e.fileFit(set, by) })
}

// followSets calls change with -1 for each stored set that only the old map has, and then with 1 for each that only the
// new one has. It leaves out those without formulas.
func followSets[V any](
	old, now map[registry.GroupKey]V,
	setOf func(V) *registry.CoefficientSet,
	change func(key registry.GroupKey, set *registry.CoefficientSet, by int),
) {
	if registry.Same(old, now) {
		return
	}
	report := func(these, others map[registry.GroupKey]V, by int) {
		for key, value := range these {
			if set := setOf(value); set != setOf(others[key]) && len(set.Models) > 0 {
				change(key, set, by)
			}
		}
	}
	report(old, now, -1)
	report(now, old, 1)
}

// changeLocked changes the entry of a group. It creates the entry if needed, and deletes it once it is empty.
func (x *Index) changeLocked(g keyedGroup, change func(*entry)) {
	workload, variant := g.workload, g.variant
	if x.entries[workload] == nil {
		x.entries[workload] = map[variantKey]*entry{}
	}
	e := x.entries[workload][variant]
	if e == nil {
		e = newEntry(workload.origin, g.Group)
		x.created++
		e.changes.id = x.created
		x.entries[workload][variant] = e
	}
	x.countDriverLocked(e, -1)
	change(e)
	x.countDriverLocked(e, 1)
	e.table = nil
	if len(e.facts)+len(e.fits)+e.untouched == 0 {
		delete(x.entries[workload], variant)
	}
}

func (x *Index) countDriverLocked(e *entry, by int) {
	if e.CanAnswer() {
		count(x.drivers, SweptDriver{e.origin, e.group.GPU, e.group.Driver, e.IsSettled()}, by)
	}
}
