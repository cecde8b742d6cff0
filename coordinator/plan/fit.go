package plan

import (
	"cmp"
	"slices"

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
	// inWork has the unfinished cells, each with the sweeps that wait for it. inWorkOf counts them by sweep.
	inWork   map[registry.Key][]proto.MatrixID
	inWorkOf map[proto.MatrixID]int
	// remeasured counts those among them that are being measured again.
	remeasured int
	// settled has the finished records, and the reopened ones with their last result.
	settled  map[registry.Key]*registry.Record
	checking map[registry.Key]*registry.Record // unfinished check runs
	recorded ordered[*registry.Record]
	groups   []*group // of the sweeps whose cells have all finished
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
	neighbours
}

// neighbours says how the sweeps of a group stand to each other.
type neighbours struct {
	// newest is the last to be submitted among those that have finished their cells.
	newest proto.MatrixID
	// lacksNews says that others are at work, and that the committed formulas serve all that have finished.
	lacksNews bool
	// wouldLoseCells says that some cells of the committed formulas are at work again, and have no result to fit.
	wouldLoseCells bool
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
	c.inWork = map[registry.Key][]proto.MatrixID{}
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
func (f *Groups) see(v registry.View, c *cohort, before, rec *registry.Record) {
	if before != nil && before.Recording() != nil {
		c.recorded.keep(before, false)
	}
	if rec.Recording() != nil {
		c.recorded.keep(rec, true)
	}
	wasFitted := before != nil && c.isFitted(before)
	hasSweepChanged := c.countWork(v, before, rec)
	f.seeMisfit(c.misfits, rec)
	f.seeOutdated(c.outdated, before, rec)
	f.seeRerun(c.reruns, before, rec)
	f.tellOtherKinds(c, before, rec)
	delete(c.settled, rec.Key)
	delete(c.checking, rec.Key)
	if withResult := v.WithLastResult(rec); !isUnfinished(withResult) {
		c.settled[rec.Key] = withResult
	} else if rec.IsOpenCheck() {
		c.checking[rec.Key] = rec
	}
	isOldestRecording := rec.Recording() != nil && c.recorded.first() == rec // predicted cells take its torch
	if hasSweepChanged || isOldestRecording || c.mayChangeFit(v, before, rec, wasFitted) {
		f.changed.add(c)
	}
}

// mayChangeFit reports whether the cohort's groups have to be looked at after a change to a record. before is nil for a
// new one.
func (c *cohort) mayChangeFit(v registry.View, before, rec *registry.Record, wasFitted bool) bool {
	isInFit := wasFitted || c.isFitted(rec) || rec.Check != nil
	switch {
	case before == nil:
		return isInFit
	case before.Check != rec.Check:
		return true
	case !isInFit:
		return false
	case isUnfinished(before) && c.isIdle() && c.servesUnfinishedSweep(v, rec):
		// A large sweep may add runs to thousands of an earlier one's cells, and none of them starts a fit.
		return false
	}

	// A repeated recording changes no fit, and a sweep may bring thousands of them.
	hasOtherResult := before.Settled != rec.Settled || (before.Recording() == nil) != (rec.Recording() == nil)
	return hasOtherResult || len(before.Sweeps) != len(rec.Sweeps) || before.Excess() != rec.Excess()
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
			g.weighOtherSweeps(v)
			mustWait := g.lacksNews || g.isChecking() || g.awaitsReruns()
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
		isFitted := c.isFitted(rec)
		if rec.IsKept() || (!isFitted && rec.Check == nil) { // the cell of a removed matrix only lends its recording
			continue
		}
		if !isFitted || rec.IsCheck() || rec.Recording() == nil && !HasBoundary(rec) {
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
			case rec.IsCheck() || !c.isFitted(rec): // a check run stays one until the sweep that joined it has finished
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
