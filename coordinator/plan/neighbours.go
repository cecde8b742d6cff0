package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Several sweeps may work on one group at a time. The group is fitted and tested whenever one of them has finished its
// own cells there. The formulas then span the cells of the finished sweeps, and cover every run that any sweep has made
// so far. The single cells of an unfinished sweep cause no fit.

// listWaitingSweeps returns the sweeps that wait for a cell, or that waited for its present result. That leaves out
// those that had finished with it before a later sweep reopened it.
func listWaitingSweeps(v registry.View, rec *registry.Record) []proto.MatrixID {
	countUpTo := func(index uint64) int {
		isLater := func(id proto.MatrixID) bool { return v.Sweeps[id] != nil && v.Sweeps[id].Index > index }
		if at := slices.IndexFunc(rec.Sweeps, isLater); at >= 0 {
			return at
		}
		return len(rec.Sweeps)
	}

	sweeps := rec.Sweeps
	if rec.Settled != nil {
		sweeps = sweeps[:countUpTo(rec.Settled.Index)]
	}
	earlier := v.Settlements[rec.Key]
	if len(earlier) == 0 {
		return sweeps
	}

	last := earlier[len(earlier)-1]
	served := countUpTo(last.Index)
	switch {
	case served >= len(sweeps): // no sweep has reopened it
		return sweeps
	case last.State == proto.CellFailed || last.State == proto.CellCancelled:
		return sweeps[served:]
	case v.WithLastResult(rec).Settled != nil: // the sweeps in between may have been content with the last result
		return sweeps[len(sweeps)-1:]
	}
	return sweeps
}

// countWork follows a cell that has changed. It reports whether a sweep has begun or ended its work in the cohort.
func (c *cohort) countWork(v registry.View, before, rec *registry.Record) bool {
	wasIdle := map[proto.MatrixID]bool{}
	count := func(sweeps []proto.MatrixID, by int) {
		for _, id := range sweeps {
			if _, isSeen := wasIdle[id]; !isSeen {
				wasIdle[id] = c.hasFinished(id)
			}
			c.inWorkOf[id] += by
		}
	}
	wasAtWork := c.isAtWork()
	wasRemeasuring := c.remeasured > 0

	count(c.inWork[rec.Key], -1)
	delete(c.inWork, rec.Key)
	if isUnfinished(rec) && !rec.IsCheck() {
		c.inWork[rec.Key] = listWaitingSweeps(v, rec)
		count(c.inWork[rec.Key], 1)
	}

	if before != nil && before.IsBeingRemeasured() {
		c.remeasured--
	}
	if rec.IsBeingRemeasured() {
		c.remeasured++
	}

	for id, was := range wasIdle {
		if was != c.hasFinished(id) {
			return true
		}
	}
	return wasAtWork != c.isAtWork() || wasRemeasuring != (c.remeasured > 0)
}

func (c *cohort) isAtWork() bool { return len(c.inWork) > 0 }

// hasFinished reports whether a sweep waits for none of the cohort's cells.
func (c *cohort) hasFinished(id proto.MatrixID) bool { return c.inWorkOf[id] == 0 }

// isFitted reports whether a cell is among those that the next formulas span.
func (c *cohort) isFitted(rec *registry.Record) bool {
	return !c.isAtWork() || len(rec.Sweeps) == 0 || slices.ContainsFunc(rec.Sweeps, c.hasFinished)
}

// servesUnfinishedSweep reports whether only unfinished sweeps have asked for a cell's newest runs.
func (c *cohort) servesUnfinishedSweep(v registry.View, rec *registry.Record) bool {
	if !c.isAtWork() {
		return false
	}
	waiting := listWaitingSweeps(v, v.Records.Get(rec.Key))
	return len(waiting) > 0 && !slices.ContainsFunc(waiting, c.hasFinished)
}

// isIdle reports whether none of the cohort's groups will be fitted before another sweep has finished.
func (c *cohort) isIdle() bool {
	hasReasonToFit := func(g *group) bool { return !g.lacksNews }
	return len(c.groups) > 0 && !slices.ContainsFunc(c.groups, hasReasonToFit)
}

// weighOtherSweeps finds whether the group may be fitted although some of the cohort's cells have not finished.
func (g *group) weighOtherSweeps(v registry.View) {
	g.newest = g.findNewestFinished(v)
	if !g.cohort.isAtWork() || g.committed == nil {
		return
	}

	g.wouldLoseCells = g.cohort.remeasured > 0 || g.leavesOutEvidence()
	hasLostRuns := !g.wouldLoseCells && g.countKeptEvidence() < len(g.committed.Evidence)
	g.lacksNews = !hasLostRuns && !g.isBeingTested() && !g.hasNewResults(v)
}

// findNewestFinished returns the last sweep to be submitted among those that have finished their cells in the group.
func (g *group) findNewestFinished(v registry.View) (newest proto.MatrixID) {
	var index uint64
	for _, rec := range g.fit.Records {
		for _, id := range rec.Sweeps {
			if sweep := v.Sweeps[id]; sweep != nil && sweep.Index > index && g.cohort.hasFinished(id) {
				newest = id
				index = sweep.Index
			}
		}
	}
	return newest
}

// leavesOutEvidence reports whether a fit would now lose a boundary that the committed formulas rest on, because its
// sweep has gone back to work.
func (g *group) leavesOutEvidence() bool {
	for rec := range g.cohort.recorded.all {
		isLeftOut := g.cohort.settled[rec.Key] != nil && rec.Check == nil && !g.cohort.isFitted(rec)
		if isLeftOut && HasBoundary(rec) && isEvidence(g.committed, rec.Recording().Task) {
			return true
		}
	}
	return false
}

// countKeptEvidence returns how many of the recordings behind the committed formulas the next fit would have too.
func (g *group) countKeptEvidence() (kept int) {
	for _, rec := range slices.Concat(g.fit.Records, g.fit.Checks) {
		if run := rec.Recording(); run != nil && isEvidence(g.committed, run.Task) {
			kept++
		}
	}
	return kept
}

// isBeingTested reports whether a fit has begun, and its rounds of check runs have not ended.
func (g *group) isBeingTested() bool {
	return g.committed.IsDraft() || g.isChecking() || formulaset.Set(g.committed.Models).ReadSurvey().IsNewerThanFit
}

// hasNewResults reports whether a sweep or a check run has finished since the last fit.
func (g *group) hasNewResults(v registry.View) bool {
	fitted := g.committed.LastFitted()
	if newest := v.Sweeps[g.newest]; newest != nil && newest.Index > fitted {
		return true
	}

	return slices.ContainsFunc(slices.Concat(g.fit.Records, g.fit.Checks), func(rec *registry.Record) bool {
		run := rec.Recording()
		isNew := rec.Settled.Index > fitted || (run != nil && !isEvidence(g.committed, run.Task))
		return isNew && !g.cohort.servesUnfinishedSweep(v, rec)
	})
}
