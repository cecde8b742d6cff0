package facts

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// otherRuns are runs outside a job's table that count for the job too.
type otherRuns struct {
	// table is one for which the job stands in, or nil.
	table *Table
	// spotChecked are the cells of spot checks, the smallest size first.
	spotChecked []*Fact
}

// WithRunsOf returns the job with the runs of another table, for which it stands in.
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
			cells = append(cells, sortFacts(other.table.selectAt(size, hasRun))...)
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

func hasRun(t *Traits) bool { return t.hasRun }
