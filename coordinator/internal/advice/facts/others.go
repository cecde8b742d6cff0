package facts

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// otherRuns are runs outside a job's table that count for the job too.
type otherRuns struct {
	// table is one for which the job stands in, or nil.
	table *Table
	// spotChecked are the cells of spot checks, the smallest size first.
	spotChecked []*Fact
}

// WithRunsOf returns the job with the runs of another table, for which it stands in. It leaves out the cells whose
// results can be compared with its own under another driver, since raises.FindDriverChange covers those.
func (r Reader) WithRunsOf(k *Knowledge, other *Table) *Knowledge {
	return k.with(otherRuns{table: other, spotChecked: r.listSpotChecked(other)})
}

func (k *Knowledge) with(runs otherRuns) *Knowledge {
	more := *k
	more.others = append(slices.Clip(k.others), runs)
	more.higher = sync.OnceValue(more.findHigher)
	return &more
}

// listSpotChecked returns the cells that spot checks have run for a table's version of its job, on its GPUs.
func (r Reader) listSpotChecked(t *Table) (cells []*Fact) {
	if len(r.View.Jobs.SpotChecks) == 0 {
		return nil
	}
	for _, record := range jobchange.ListCheckedCells(r.View, t.Group.Workload) {
		c := &record.Cell
		isOnPool := record.Key.Origin == t.Origin && c.GPU == t.Group.GPU && c.Driver == t.Group.Driver
		isOfJob := isOnPool && c.ChunkSize == t.Group.ChunkSize && maps.Equal(c.ProgramEnv(), t.Group.Env)
		if isOfJob && len(record.Runs) > 0 {
			cells = append(cells, Read(record))
		}
	}
	slices.SortStableFunc(cells, func(a, b *Fact) int { return a.Compare(b.Size) })
	return cells
}

// listTables returns those whose runs count for the job, and whether they have all such runs.
func (k *Knowledge) listTables() (tables []*Table, areAll bool) {
	tables = []*Table{k.Table}
	for _, other := range k.others {
		if len(other.spotChecked) > 0 {
			return nil, false
		}
		tables = append(tables, other.table)
	}
	return tables, true
}

// othersAt returns the cells of a size outside the job's table.
func (k *Knowledge) othersAt(size Size) (cells []*Fact) {
	for _, other := range k.others {
		if other.table != nil {
			cells = append(cells, k.listUncompared(other.table, size)...)
		}
		first, _ := slices.BinarySearchFunc(other.spotChecked, size, func(f *Fact, s Size) int { return f.Compare(s) })
		for _, f := range other.spotChecked[first:] {
			if f.Size != size {
				break
			}
			cells = append(cells, f)
		}
	}
	return lists.Keep(cells, k.HasTorch)
}

// listUncompared returns the cells of another table that have run at a size; see WithRunsOf. Of those with other
// variables than the job's, it may leave out any for which the job's table has no cell to hold them against.
func (k *Knowledge) listUncompared(other *Table, size Size) []*Fact {
	if isOnlyOtherDriver := other.Group.Workload.Equal(k.Group.Workload); !isOnlyOtherDriver {
		return sortFacts(other.selectAt(size, hasRun))
	}
	resultCoversRuns := func(t *Traits) bool { return t.HasResult && !t.hasExcess }
	cells := other.selectAt(size, func(t *Traits) bool { return !resultCoversRuns(t) })
	cells = append(cells, other.byEnv[k.env].At(size)...)
	// Any other has a twin with a result, unless the job's table has another kind of cell with its variables.
	there := other.Cells.OverviewOf(size.Domain())
	isNoTwin := func(own *Traits) bool {
		return there.Any(func(t *Traits) bool { return !own.HasResult || own.method != t.method })
	}
	for _, own := range k.selectAt(size, isNoTwin) {
		cells = append(cells, other.byEnv[own.env].At(size)...)
	}
	hasResult := func(f *Fact) bool { return f.Result != nil }
	return lists.Keep(sortFacts(cells), func(f *Fact) bool {
		isCompared := resultCoversRuns(f.Traits) && slices.ContainsFunc(k.ListTwins(f), hasResult)
		return f.Traits.hasRun && !isCompared
	})
}

func hasRun(t *Traits) bool { return t.hasRun }
