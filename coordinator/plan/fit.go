package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fewestCells is how many different lengths or batches a formula needs.
const fewestCells = 2

// Groups sorts a registry's cells into the groups that are fitted together, and knows which of
// them have outdated coefficients. Its work goes by what has changed. The zero value is ready.
// One goroutine at a time may use it.
type Groups struct {
	records    registry.Records // of the last call of Missing
	committed  map[registry.GroupKey]*registry.CoefficientSet
	noFormulas map[registry.GroupKey]string
	programs   map[registry.FamilyKey]*registry.Program
	sweeps     map[proto.MatrixID]*registry.Sweep
	cohorts    map[registry.GroupKey]*cohort // by registry.AwaitedGroupOf
	cohortsOf  map[jobName][]registry.GroupKey
	// recorded has the recorded cells of cohorts that differ only in allocator settings and quota kind.
	recorded map[registry.FamilyKey]ordered[*registry.Record]
	misfits  map[registry.GroupKey]*misfits // without the kind of quota
	reruns   map[registry.FamilyKey]*reruns
	changed  pending[*cohort]
	due      ordered[*group]
	outdatedRecords
	fleetGPUs
}

// jobName is a workload's name with its variables.
type jobName struct{ workload, env string }

// cohort are the groups that differ in CUDA and torch alone. The group of a cell with
// no recording is not known, so a cell in work holds back its sweep's cells in all of them.
type cohort struct {
	example *registry.Record
	inWork  int
	// inWorkOf counts the unfinished cells of each sweep that has any in the cohort, finished or not.
	inWorkOf map[proto.MatrixID]int
	settled  map[registry.Key]*registry.Record
	checking map[registry.Key]*registry.Record // unfinished check runs, which are not counted in inWork
	recorded ordered[*registry.Record]
	groups   []*group // of the sweeps whose cells have all finished
	// isWaiting says that they are fitted only when the other sweeps have finished too.
	isWaiting bool
	// othersMisses are the reported cells that have missed under other allocator settings.
	othersMisses []proto.CellID
	misfits      *misfits
	outdated     *outdated
	reruns       *reruns
}

// group are the settled cells that are fitted together.
type group struct {
	fit       Fit
	cohort    *cohort
	committed *registry.CoefficientSet
	// families are those of its cells at batch 1 and at larger batches, and named those that name its version of
	// torch. models are the digests of the usable memory models.
	families, named [2]registry.FamilyKey
	models          [2]proto.Digest
	// bounded is how many different lengths and batches have a boundary.
	bounded  int
	outdated bool
	// inherited says that an older build swept the group. Its coefficients stay as they are until a new sweep asks for it.
	inherited bool
	// gaveNoFormula says that a fit of the present inputs has given no cap or reserve.
	gaveNoFormula bool
	// isProvisional says that the committed set is not the final one for the present inputs.
	isProvisional bool
	// lacksItsTorch says that its check runs would run under another version. It is kept up to date only as long as a
	// fit may follow.
	lacksItsTorch bool
}

func (f *Groups) reset(increases registry.Increases) {
	*f = Groups{cohorts: make(map[registry.GroupKey]*cohort), recorded: make(map[registry.FamilyKey]ordered[*registry.Record]),
		due: newOrdered(func(a, b *group) int { return a.fit.Key.Compare(b.fit.Key) })}
	f.cohortsOf = map[jobName][]registry.GroupKey{}
	f.misfits = map[registry.GroupKey]*misfits{}
	f.reruns = map[registry.FamilyKey]*reruns{}
	f.outdatedRecords = outdatedRecords{increases: increases, outdated: map[registry.FamilyKey]*outdated{}}
}

func (f *Groups) cohortOf(rec *registry.Record) *cohort {
	key := registry.AwaitedGroupOf(rec)
	if f.cohorts[key] != nil {
		return f.cohorts[key]
	}
	c := &cohort{example: rec, settled: make(map[registry.Key]*registry.Record), checking: make(map[registry.Key]*registry.Record)}
	c.inWorkOf = map[proto.MatrixID]int{}
	cell := rec.Cell
	cell.CUDA, cell.Torch = "", ""
	family := registry.FamiliesOf(rec.Key.Origin, cell)[0]
	if _, known := f.recorded[family]; !known {
		f.recorded[family] = newOrdered(compareRecordings)
	}
	c.recorded, f.cohorts[key] = f.recorded[family], c
	name := jobName{cell.Workload.Name, proto.EnvString(cell.Env)}
	f.cohortsOf[name] = append(f.cohortsOf[name], key)
	f.shareMisfits(c, key)
	f.shareOutdated(c, family)
	f.shareReruns(c, family)
	return c
}

// compareRecordings puts the cells that name no torch first, since only those lend to the others that name none. Then
// the oldest comes first.
func compareRecordings(a, b *registry.Record) int {
	byName := cmp.Compare(a.Cell.Torch, b.Cell.Torch)
	byAge := cmp.Compare(a.Recording().Index, b.Recording().Index)
	return cmp.Or(byName, byAge, a.Key.Compare(b.Key))
}

// see takes a record that has changed; before is nil for a new one.
func (f *Groups) see(c *cohort, before, rec *registry.Record) {
	if before != nil && before.Recording() != nil {
		c.recorded.keep(before, false)
	}
	if rec.Recording() != nil {
		c.recorded.keep(rec, true)
	}
	wasFitted := before != nil && c.isFitted(before)
	hasSweepChanged := c.countWork(before, rec)
	f.seeMisfit(c.misfits, rec)
	f.seeOutdated(c.outdated, before, rec)
	f.seeRerun(c.reruns, before, rec)
	f.tellOtherKinds(c, before, rec)
	delete(c.settled, rec.Key)
	delete(c.checking, rec.Key)
	switch {
	case !isUnfinished(rec):
		c.settled[rec.Key] = rec
	case rec.IsCheck():
		c.checking[rec.Key] = rec
	}
	isOldestRecording := rec.Recording() != nil && c.recorded.first() == rec // predicted cells take its torch
	if hasSweepChanged || isOldestRecording {
		f.changed.add(c)
	}
	if !wasFitted && !c.isFitted(rec) {
		return
	}
	// A repeated recording changes no fit, and a sweep may bring thousands of them.
	if before == nil || before.Settled != rec.Settled || (before.Recording() == nil) != (rec.Recording() == nil) || len(before.Sweeps) != len(rec.Sweeps) {
		f.changed.add(c)
	} else if before.Excess() != rec.Excess() {
		f.changed.add(c)
	}
}

// countWork follows a cell that has changed. It reports whether a sweep has begun or ended its work in the cohort.
func (c *cohort) countWork(before, now *registry.Record) bool {
	wasIdle := map[proto.MatrixID]bool{}
	count := func(rec *registry.Record, by int) {
		if rec == nil || rec.IsCheck() {
			return
		}
		if !isUnfinished(rec) {
			by = 0
		}
		c.inWork += by
		for _, id := range rec.Sweeps {
			if _, isSeen := wasIdle[id]; !isSeen {
				wasIdle[id] = c.inWorkOf[id] == 0
			}
			c.inWorkOf[id] += by
		}
	}
	wasAllIdle := c.inWork == 0
	count(before, -1)
	count(now, 1)
	for id, was := range wasIdle {
		if was != (c.inWorkOf[id] == 0) {
			return true
		}
	}
	return wasAllIdle != (c.inWork == 0)
}

// isFitted reports whether a cell counts for a fit now. So a small sweep need not wait for a large one.
func (c *cohort) isFitted(rec *registry.Record) bool {
	isFinished := func(id proto.MatrixID) bool { return c.inWorkOf[id] == 0 }
	return c.inWork == 0 || len(rec.Sweeps) == 0 || slices.ContainsFunc(rec.Sweeps, isFinished)
}

// isAwaitingCells reports whether a fit should wait for the sweeps that are still in work. It does if the finished
// sweeps have nothing new, and if it would lose recordings that the committed formulas rest on.
func (g *group) isAwaitingCells() bool {
	if g.cohort.inWork == 0 || g.committed == nil {
		return false
	}
	hasNews := g.committed.IsDraft() || g.isChecking() || formulaset.Set(g.committed.Models).ReadSurvey().IsNewerThanFit
	kept := 0
	for _, rec := range slices.Concat(g.fit.Records, g.fit.Checks) {
		run := rec.Recording()
		if run != nil && isEvidence(g.committed, run.Task) {
			kept++
			continue
		}
		hasNews = hasNews || run != nil || rec.Settled.Index > g.committed.LastFitted()
	}
	return !hasNews || kept < len(g.committed.Evidence)
}

// update takes the committed coefficients and memory models, and finds what is due by now.
func (f *Groups) update(v registry.View) {
	if before := f.sweeps; !registry.Same(before, v.Sweeps) {
		f.followMisses(v)
		if f.sweeps = v.Sweeps; wasAnyStoppedOrResumed(before, v.Sweeps) { // another sweep may now pay for check runs
			for _, c := range f.cohorts {
				f.changed.add(c)
			}
		}
	}
	if !registry.Same(f.noFormulas, v.NoFormulas) {
		f.noFormulas = v.NoFormulas
		for _, c := range f.cohorts {
			f.changed.add(c)
		}
	}
	if !registry.Same(f.committed, v.Coefficients) || !registry.Same(f.programs, v.Programs) {
		f.committed, f.programs = v.Coefficients, v.Programs
		for _, c := range f.cohorts {
			changed := func(g *group) bool {
				return g.inherited || g.committed != f.committed[g.fit.Key] || g.models != g.findModels(v)
			}
			if slices.ContainsFunc(c.groups, changed) {
				f.changed.add(c)
			}
		}
	}
	f.followGPUs(v)
	for c := range f.changed.take() {
		for _, g := range c.groups {
			f.due.keep(g, false)
		}
		c.groups = nil
		c.sortIntoGroups()
		for _, g := range c.groups {
			g.fit.Records = dropSuperseded(g.fit.Records)
			g.lacksItsTorch = f.wouldChangeTorch(g)
			g.compareWith(v)
		}
		c.isWaiting = slices.ContainsFunc(c.groups, (*group).isAwaitingCells)
		for _, g := range c.groups {
			mustWait := g.isChecking() || c.isWaiting || g.awaitsReruns()
			f.due.keep(g, g.outdated && !mustWait)
		}
	}
}

func wasAnyStoppedOrResumed(before, now map[proto.MatrixID]*registry.Sweep) bool {
	for id, sweep := range before {
		if now[id] == nil || now[id].Cancelled != sweep.Cancelled {
			return true
		}
	}
	return false
}

func (g *group) findModels(v registry.View) (digests [2]proto.Digest) {
	for i, key := range g.families {
		if p := cmp.Or(v.Programs[g.named[i]], v.Programs[key]); p.Usable() {
			digests[i] = p.Digest
		}
	}
	return digests
}

// sortIntoGroups leaves out cells that gave nothing. A cell that was predicted and never run has the
// versions of the oldest recording that it can have been predicted from.
func (c *cohort) sortIntoGroups() {
	byVersions := map[[2]string]*group{}
	var others []*registry.Record
	for _, rec := range c.settled {
		if rec.IsKept() || !c.isFitted(rec) { // the cell of a removed matrix only lends its recording
			continue
		}
		if rec.IsCheck() || rec.Recording() == nil && !HasBoundary(rec) {
			others = append(others, rec)
			continue
		}
		of := rec.Group()
		if of.Torch == "" && !rec.HasShownNeed() && c.recorded.len() > 0 {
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
	c.addOthers(others)
}

// addOthers gives each group the check runs and the failed cells with its versions.
func (c *cohort) addOthers(others []*registry.Record) {
	for _, rec := range others {
		of := rec.Group() // without versions if no run got far enough to tell them
		for _, g := range c.groups {
			switch {
			case of.Torch != "" && (of.Torch != g.fit.Group.Torch || of.CUDA != g.fit.Group.CUDA):
			case rec.IsCheck():
				g.fit.Checks = append(g.fit.Checks, rec)
			case rec.FailedQuota() > 0:
				g.fit.Failed = append(g.fit.Failed, rec)
			}
		}
	}
}

// dropSuperseded leaves out the cells whose size was also recorded and measured in finer steps. They add nothing to a
// fit, so a coarser sweep changes no formula.
func dropSuperseded(records []*registry.Record) (kept []*registry.Record) {
	size := func(rec *registry.Record) [2]int { return [2]int{rec.Cell.SeqLen, rec.Cell.Batch} }
	for _, sameSize := range lists.Group(records, size) {
		for _, rec := range sameSize {
			replaces := func(fine *registry.Record) bool {
				keepsPeaks := fine.Recording() != nil || rec.Recording() == nil
				return keepsPeaks && HasBoundary(fine) && fine.Supersedes(rec)
			}
			if !slices.ContainsFunc(sameSize, replaces) {
				kept = append(kept, rec)
			}
		}
	}
	return kept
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

// job returns the group's fit, with the recordings of its versions under any allocator settings.
func (g *group) job() Fit {
	job := g.fit
	job.Records = lists.Map(g.fit.Records, func(rec *registry.Record) *registry.Record {
		return g.cohort.settled[rec.Key] // it may have got more runs
	})
	g.cohort.recorded.tree.Reverse(func(rec *registry.Record) bool {
		if of := rec.Group(); of.CUDA == job.Group.CUDA && of.Torch == job.Group.Torch {
			job.Related = append(job.Related, rec)
		}
		return true
	})
	return job
}
