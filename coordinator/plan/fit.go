package plan

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// fewestCells is how many different lengths or batches a formula needs.
	fewestCells = 2
	// mostRelated is how many recordings under other settings a fit looks at.
	mostRelated = 12
)

// Groups sorts a registry's cells into the groups that are fitted together, and knows which of
// them have outdated coefficients. Its work goes by what has changed. The zero value is ready.
// One goroutine at a time may use it.
type Groups struct {
	records   registry.Records // of the last call of Missing
	committed map[registry.GroupKey]*registry.CoefficientSet
	programs  map[registry.FamilyKey]*registry.Program
	cohorts   map[registry.GroupKey]*cohort // by registry.AwaitedGroupOf
	// recorded has the recorded cells of cohorts that differ only in allocator settings and quota kind, oldest first.
	recorded map[registry.FamilyKey]ordered[*registry.Record]
	changed  pending[*cohort]
	due      ordered[*group]
}

// cohort are the groups that differ in CUDA and torch alone. The group of a cell with
// no recording is not known, so a cell in work holds back all of them.
type cohort struct {
	example  *registry.Record
	inWork   int
	settled  map[registry.Key]*registry.Record
	recorded ordered[*registry.Record]
	// families are those of batch 1 and of larger batches; usable says which have a memory model.
	families [2]registry.FamilyKey
	usable   [2]bool
	groups   []*group // none while cells are in work
}

// group are the settled cells that are fitted together.
type group struct {
	fit       Fit
	cohort    *cohort
	committed *registry.CoefficientSet
	// bounded is how many different lengths and batches have a boundary.
	bounded  int
	outdated bool
	// inherited says that an older build swept the group. Its coefficients stay as they are until a new sweep asks for it.
	inherited bool
}

func (f *Groups) reset() {
	*f = Groups{cohorts: make(map[registry.GroupKey]*cohort), recorded: make(map[registry.FamilyKey]ordered[*registry.Record]),
		due: newOrdered(func(a, b *group) int { return a.fit.Key.Compare(b.fit.Key) })}
}

func (f *Groups) cohortOf(rec *registry.Record) *cohort {
	key := registry.AwaitedGroupOf(rec)
	if f.cohorts[key] != nil {
		return f.cohorts[key]
	}
	c := &cohort{example: rec, settled: make(map[registry.Key]*registry.Record)}
	for i := range c.families {
		cell := rec.Cell
		cell.Batch, cell.CUDA, cell.Torch = i+1, "", ""
		c.families[i] = registry.FamilyOf(rec.Key.Origin, cell)
	}
	if _, known := f.recorded[c.families[0]]; !known {
		f.recorded[c.families[0]] = newOrdered(func(a, b *registry.Record) int {
			return cmp.Or(cmp.Compare(a.Recording().Index, b.Recording().Index), a.Key.Compare(b.Key))
		})
	}
	c.recorded, f.cohorts[key] = f.recorded[c.families[0]], c
	return c
}

// see takes a record that has changed; before is nil for a new one.
func (f *Groups) see(c *cohort, before, rec *registry.Record) {
	if before != nil && before.Recording() != nil {
		c.recorded.keep(before, false)
	}
	if rec.Recording() != nil {
		c.recorded.keep(rec, true)
	}
	if before != nil && before.Settled == nil {
		c.inWork--
	}
	if rec.Settled == nil {
		c.inWork++
		delete(c.settled, rec.Key)
	} else {
		c.settled[rec.Key] = rec
	}
	// A repeated recording changes no fit, and a sweep may bring thousands of them.
	if before == nil || before.Settled != rec.Settled || (before.Recording() == nil) != (rec.Recording() == nil) || len(before.Sweeps) != len(rec.Sweeps) {
		f.changed.add(c)
	}
}

// update takes the committed coefficients and memory models, and finds what is due by now.
func (f *Groups) update(v registry.View) {
	if !registry.Same(f.committed, v.Coefficients) || !registry.Same(f.programs, v.Programs) {
		f.committed, f.programs = v.Coefficients, v.Programs
		for _, c := range f.cohorts {
			refitted := func(g *group) bool { return g.inherited || g.committed != f.committed[g.fit.Key] }
			if c.usable != f.usable(c) || slices.ContainsFunc(c.groups, refitted) {
				f.changed.add(c)
			}
		}
	}
	for c := range f.changed.take() {
		for _, g := range c.groups {
			f.due.keep(g, false)
		}
		c.usable, c.groups = f.usable(c), nil
		if c.inWork == 0 {
			c.sortIntoGroups()
		}
		for _, g := range c.groups {
			g.compareWith(v)
			f.due.keep(g, g.outdated)
		}
	}
}

func (f *Groups) usable(c *cohort) [2]bool {
	return [2]bool{f.programs[c.families[0]].Usable(), f.programs[c.families[1]].Usable()}
}

// sortIntoGroups leaves out cells that gave nothing. A cell that was predicted and never run has the
// versions of the oldest recording that it can have been predicted from.
func (c *cohort) sortIntoGroups() {
	byVersions := map[[2]string]*group{}
	for _, rec := range c.settled {
		if rec.Recording() == nil && !HasBoundary(rec) {
			continue
		}
		of := rec.Group()
		if of.Torch == "" && len(rec.Runs) == 0 && c.recorded.len() > 0 {
			oldest := c.recorded.first().Group()
			of.CUDA, of.Torch = oldest.CUDA, oldest.Torch
		}
		versions := [2]string{of.CUDA, of.Torch}
		if byVersions[versions] == nil {
			key := registry.KeyOf(proto.Coefficients{Group: of, Origin: rec.Key.Origin, QuotaKind: rec.Cell.QuotaKind})
			byVersions[versions] = &group{cohort: c, fit: Fit{Key: key, Group: of}}
			c.groups = append(c.groups, byVersions[versions])
		}
		byVersions[versions].fit.Records = append(byVersions[versions].fit.Records, rec)
	}
}

// HasBoundary reports whether a cell has a result from which a cap follows. A boundary of the
// whole process needs a recording that shows the allocator's part.
func HasBoundary(rec *registry.Record) bool {
	if rec.Settled == nil || rec.Settled.Boundary.Boundary <= 0 {
		return false
	}
	run := rec.Recording()
	return rec.Cell.QuotaKind == proto.QuotaAllocator || run != nil && run.Meters.ProcessPeak != nil && run.Meters.PeakReserved != nil
}

// compareWith describes the group's inputs, and finds whether the committed set was made from them.
func (g *group) compareWith(v registry.View) {
	set := v.Coefficients[g.fit.Key]
	slices.SortFunc(g.fit.Records, func(a, b *registry.Record) int {
		return cmp.Or(a.Cell.SeqLen-b.Cell.SeqLen, a.Cell.Batch-b.Cell.Batch, cmp.Compare(a.Key.Cell, b.Key.Cell))
	})
	var tasks []string
	sizes, inputs := map[[2]int]bool{}, sha256.New()
	fmt.Fprintln(inputs, g.cohort.usable)
	for _, rec := range g.fit.Records {
		if run := rec.Recording(); run != nil {
			tasks = append(tasks, string(run.Task))
			g.outdated = g.outdated || set == nil || !isEvidence(set, run.Task)
		}
		if HasBoundary(rec) {
			sizes[[2]int{rec.Cell.SeqLen, rec.Cell.Batch}] = true
			fmt.Fprintln(inputs, rec.Key.Cell, int64(rec.Settled.Boundary.Boundary))
		}
	}
	g.committed, g.bounded, g.fit.Recordings = set, len(sizes), strings.Join(tasks, " ")
	if g.bounded >= fewestCells {
		g.fit.Inputs = fmt.Sprintf("%x", inputs.Sum(nil)[:16])
		g.inherited = !g.outdated && g.isInherited(v)
		g.outdated = !g.inherited && (g.outdated || set == nil || limitInputsOf(set) != g.fit.Inputs)
	}
}

// limitInputsOf returns what a set's cap and reserve were fitted to; "" if it has neither.
func limitInputsOf(set *registry.CoefficientSet) string {
	return set.Models[len(set.Models)-1].LimitModel().Inputs
}

// isInherited reports whether peaks alone were fitted after the group's last sweep was submitted, as
// older builds did. They fitted nothing for a group without recordings, so the group that it borrows from tells.
func (g *group) isInherited(v registry.View) bool {
	set := g.committed
	if set == nil && g.cohort.recorded.len() > 0 {
		set = v.Coefficients[registry.GroupOf(g.cohort.recorded.first())]
	}
	if set == nil || limitInputsOf(set) != "" {
		return false
	}
	isLater := func(id proto.MatrixID) bool { return v.Sweeps[id] != nil && v.Sweeps[id].Submission.Index > set.Index }
	return !slices.ContainsFunc(g.fit.Records, func(rec *registry.Record) bool { return slices.ContainsFunc(rec.Sweeps, isLater) })
}

// isEvidence searches the committed evidence, which the registry keeps sorted.
func isEvidence(set *registry.CoefficientSet, task proto.TaskID) bool {
	_, found := slices.BinarySearch(set.Evidence, task)
	return found
}

// job returns the group's fit, with the newest recordings of its versions under any allocator settings.
func (g *group) job() Fit {
	job := g.fit
	job.Records = make([]*registry.Record, len(g.fit.Records))
	for i, rec := range g.fit.Records {
		job.Records[i] = g.cohort.settled[rec.Key] // it may have got more runs
	}
	g.cohort.recorded.tree.Reverse(func(rec *registry.Record) bool {
		if of := rec.Group(); of.CUDA == job.Group.CUDA && of.Torch == job.Group.Torch {
			job.Related = append(job.Related, rec)
		}
		return len(job.Related) < mostRelated
	})
	return job
}
