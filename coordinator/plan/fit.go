package plan

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// fits finds the groups of which every cell has settled and of which a
// recording is not yet in the committed coefficients.
type fits struct {
	committed map[registry.GroupKey]*registry.CoefficientSet
	cohorts   map[registry.GroupKey]*cohort // by registry.AwaitedGroupOf
	changed   pending[*cohort]
	due       ordered[*group]
}

// cohort are the groups that differ in CUDA and torch alone. The group of a cell with
// no recording is not known, so a cell in work holds back all of them.
type cohort struct {
	inWork int
	groups map[[2]string]*group
}

// group are the settled cells with a recording that are fitted together.
type group struct {
	key       registry.GroupKey
	records   map[registry.Key]*registry.Record
	committed *registry.CoefficientSet
	// fresh is how many of the recordings are no evidence of committed.
	fresh int
	fit   Fit // while it is due
}

func newFits() fits {
	return fits{cohorts: make(map[registry.GroupKey]*cohort), due: newOrdered(func(a, b *group) int { return a.key.Compare(b.key) })}
}

func (f *fits) cohortOf(rec *registry.Record) *cohort {
	key := registry.AwaitedGroupOf(rec)
	if f.cohorts[key] == nil {
		f.cohorts[key] = &cohort{groups: make(map[[2]string]*group)}
	}
	return f.cohorts[key]
}

// count adds a record (1) or takes it out (-1).
func (f *fits) count(c *cohort, rec *registry.Record, by int) {
	f.changed.add(c)
	if rec.Settled == nil {
		c.inWork += by
		return
	}
	run := rec.Recording()
	if run == nil {
		return
	}
	stack := [2]string{run.Stack.CUDA, run.Stack.Torch}
	g := c.groups[stack]
	if g == nil {
		key := registry.GroupOf(rec)
		g = &group{key: key, records: make(map[registry.Key]*registry.Record), committed: f.committed[key]}
		c.groups[stack] = g
	}
	if g.records[rec.Key] = rec; by < 0 {
		delete(g.records, rec.Key)
	}
	if !g.fitted(rec) {
		g.fresh += by
	}
}

// update takes the committed coefficients, and finds what is due by now.
func (f *fits) update(committed map[registry.GroupKey]*registry.CoefficientSet) {
	if !registry.Same(f.committed, committed) {
		f.committed = committed
		for _, c := range f.cohorts {
			for _, g := range c.groups {
				if set := committed[g.key]; set != g.committed {
					g.commit(set)
					f.changed.add(c)
				}
			}
		}
	}
	for c := range f.changed.take() {
		for _, g := range c.groups {
			due := c.inWork == 0 && g.fresh > 0
			if g.fit = (Fit{}); due {
				g.fit = fitOf(g.key, slices.Collect(maps.Values(g.records)))
			}
			f.due.keep(g, due)
		}
	}
}

func (g *group) commit(set *registry.CoefficientSet) {
	g.committed, g.fresh = set, 0
	for _, rec := range g.records {
		if !g.fitted(rec) {
			g.fresh++
		}
	}
}

// fitted searches the committed evidence, which the registry keeps sorted.
func (g *group) fitted(rec *registry.Record) bool {
	if g.committed == nil {
		return false
	}
	_, found := slices.BinarySearch(g.committed.Evidence, rec.Recording().Task)
	return found
}

func fitOf(key registry.GroupKey, records []*registry.Record) Fit {
	slices.SortFunc(records, func(a, b *registry.Record) int {
		return cmp.Or(a.Cell.SeqLen-b.Cell.SeqLen, a.Cell.Batch-b.Cell.Batch, cmp.Compare(a.Key.Cell, b.Key.Cell))
	})
	tasks := make([]string, len(records))
	for i, rec := range records {
		tasks[i] = string(rec.Recording().Task)
	}
	return Fit{Key: key, Records: records, Recordings: strings.Join(tasks, " ")}
}
