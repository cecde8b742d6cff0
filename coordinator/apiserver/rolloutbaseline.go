package apiserver

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A report compares with the amounts that users were given. Once a sweep's cells have been measured again, those come
// from a view without what has run since.

// viewBeforeRemeasuring returns the view with the results and formulas that some cells of a sweep had until their job
// grew, or a later sweep measured them again. It returns false if no sweep did.
func viewBeforeRemeasuring(v registry.View, sweep *registry.Sweep, cells []proto.CellReport) (registry.View, bool) {
	records := lists.Map(cells, func(c proto.CellReport) *registry.Record { return v.RecordOf(sweep, c.ID) })
	replaced := lists.Keep(records, func(r *registry.Record) bool { return r.Replaced > 0 })
	if len(replaced) == 0 {
		return v, false
	}
	grown := findGrowthAfter(v, records)
	until := min(grown, slices.Min(lists.Map(replaced, func(r *registry.Record) uint64 { return r.Replaced })))
	earlier := v
	earlier.Records = dropRunsSince(recordsBeforeRemeasuring(v, sweep), grown)
	earlier.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{}
	for key := range v.Coefficients {
		for _, set := range v.Revisions(key) {
			if set.Index < until {
				earlier.Coefficients[key] = set
			}
		}
	}
	return earlier, true
}

// findGrowthAfter returns the raft index of the first run that showed a job to have grown since some cells finished.
// Without such a run, it returns the highest index.
func findGrowthAfter(v registry.View, cells []*registry.Record) uint64 {
	var finished uint64
	for _, r := range cells {
		if r.Settled != nil {
			finished = max(finished, r.Settled.Index)
		}
	}
	first := uint64(math.MaxUint64)
	for _, increase := range v.Inventory.Increases.Since(finished) {
		hasGrown := func(r *registry.Record) bool {
			return r.Key.Origin == increase.Origin && r.Cell.Workload.Name == increase.Workload
		}
		if slices.ContainsFunc(cells, hasGrown) {
			first = min(first, increase.Index)
		}
	}
	return first
}

// dropRunsSince leaves out the cells that finished from a raft index on, and the runs that older cells have got since.
func dropRunsSince(records registry.Records, index uint64) registry.Records {
	isOlder := func(run registry.Run) bool { return run.Index < index }
	for key, r := range records.All() {
		hasNewerRun := len(r.Runs) > 0 && !isOlder(r.Runs[len(r.Runs)-1])
		switch {
		case r.Settled != nil && r.Settled.Index >= index:
			records = records.Without(key)
		case hasNewerRun:
			earlier := *r
			earlier.Runs = lists.Keep(r.Runs, isOlder)
			records = records.With(&earlier)
		}
	}
	return records
}

// recordsBeforeRemeasuring returns the records without what was measured since any cell of their GPU model and driver
// was first measured again after a sweep. A cell without a recording would else borrow the new context, and seem not
// to have changed.
func recordsBeforeRemeasuring(v registry.View, sweep *registry.Sweep) registry.Records {
	poolOf := func(r *registry.Record) proto.Pool { return proto.PoolOf(r.Key.Origin, r.Cell.GPU, r.Cell.Driver) }
	records := v.Records
	first := map[proto.Pool]uint64{}
	for key := range v.Records.All() {
		if r := v.RecordOf(sweep, key.Cell); key.Origin == sweep.Origin && r.Replaced > 0 {
			records = records.With(r)
			first[poolOf(r)] = min(r.Replaced, cmp.Or(first[poolOf(r)], r.Replaced))
		}
	}
	for key, r := range records.All() {
		since := first[poolOf(r)]
		isNewer := since > 0 && len(r.Runs) > 0 && r.Runs[0].Index > since
		if isNewer && !slices.Contains(r.Sweeps, sweep.ID) {
			records = records.Without(key)
		}
	}
	return records
}
