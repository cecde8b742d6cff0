package facts

import (
	"cmp"
	"fmt"
	"math"
	"sync"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Index keeps the tables of a registry from one question to the next, so that a question need not read all records.
// Each use first applies the differences from the view that it saw last, even if that one was newer. The zero value is
// ready, and safe for concurrent use.
type Index struct {
	mu           sync.Mutex // guards the rest, and the contents of the entries
	records      registry.Records
	coefficients map[registry.GroupKey]*registry.CoefficientSet
	entries      map[workloadKey]map[variantKey]*entry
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
	return fmt.Sprintf("%q", m)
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

// Version is equal for two readers if their views have the same runs.
type Version struct{ records registry.Records }

// Version returns that of the reader's view.
func (r Reader) Version() Version { return Version{r.View.Records} }

// FirstAsked returns the raft index of a table's first sweep. Its formulas remember that when the sweep is removed.
func (r Reader) FirstAsked(t *Table) uint64 {
	first := uint64(math.MaxUint64)
	for _, fit := range t.Fits {
		first = min(first, fit.Stored.Asked)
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
		x.entries = map[workloadKey]map[variantKey]*entry{}
	}
	for before, after := range view.Records.Since(x.records) {
		r := cmp.Or(after, before)
		x.changeLocked(r.Key.Origin, r.Group(), func(e *entry) { e.replace(r.Key.Cell, readRecord(after)) })
	}
	x.records = view.Records
	if !registry.Same(view.Coefficients, x.coefficients) {
		x.followFitsLocked(view.Coefficients)
	}
}

func (x *Index) followFitsLocked(now map[registry.GroupKey]*registry.CoefficientSet) {
	for key, set := range x.coefficients {
		if now[key] != set && len(set.Models) > 0 {
			x.changeLocked(key.Origin, set.Models[0].Group, func(e *entry) { delete(e.fits, key) })
		}
	}
	for key, set := range now {
		if x.coefficients[key] != set && len(set.Models) > 0 {
			x.changeLocked(key.Origin, set.Models[0].Group, func(e *entry) { e.fits[key] = NewFit(set) })
		}
	}
	x.coefficients = now
}

// changeLocked changes the entry of a group. It creates the entry if needed, and deletes it once it is empty.
func (x *Index) changeLocked(origin proto.Origin, g proto.Group, change func(*entry)) {
	workload, variant := keysOf(origin, g)
	if x.entries[workload] == nil {
		x.entries[workload] = map[variantKey]*entry{}
	}
	e := x.entries[workload][variant]
	if e == nil {
		e = newEntry(origin, g)
		x.entries[workload][variant] = e
	}
	change(e)
	e.table = nil
	if len(e.facts)+len(e.fits) == 0 {
		delete(x.entries[workload], variant)
	}
}
