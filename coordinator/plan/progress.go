package plan

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// If nothing misses, check runs add this part of the runs that certify a sweep. An exact model needs fewer.
	checkShare, checkShareIfExact = 0.4, 0.125
	// runsPerCertifiedCell is a recording and the two runs around the boundary.
	runsPerCertifiedCell = 3
	// fewestChecks is one run for each way of choosing a size.
	fewestChecks = 3
)

// CountChecks returns how many check runs a group of so many sizes is to get if none misses, before they are cut to
// the sweep's limit. It grows with a limit above the default.
func CountChecks(workload string, sizes, limit int) int {
	share, fewest := checkShare, fewestChecks
	if esmfold.TraitsOf(workload).ExactModel {
		share, fewest = checkShareIfExact, 1
	}
	ownRuns := sizes * runsPerCertifiedCell
	return max(fewest, int(share*float64(ownRuns*max(limit, proto.DefaultChecks))/proto.DefaultChecks))
}

// CountRuns returns a sweep's progress: the runs of its cells, and the check runs that follow them.
func CountRuns(tally *registry.Tally, v registry.View, sweep *registry.Sweep, now time.Time) proto.RunProgress {
	runs := countKnownRuns(tally, v, sweep, now)
	if runs.Done > 0 {
		return runs
	}
	// A sweep without any task may be waiting for an old size to run first.
	unfinished := listUnfinished(v, sweep)
	if !slices.ContainsFunc(unfinished, func(r *registry.Record) bool { return len(r.Open) > 0 }) {
		for _, group := range lists.Group(unfinished, registry.AwaitedGroupOf) {
			runs.Left += countRecordingsToIssue(group)
		}
	}
	return runs
}

func listUnfinished(v registry.View, sweep *registry.Sweep) []*registry.Record {
	records := lists.Map(sweep.Cells, func(id proto.CellID) *registry.Record { return v.RecordOf(sweep, id) })
	return lists.Keep(records, func(r *registry.Record) bool { return r.Settled == nil })
}

// countKnownRuns counts a recording only once that is issued.
func countKnownRuns(tally *registry.Tally, v registry.View, sweep *registry.Sweep, now time.Time) proto.RunProgress {
	planned := 0
	for _, g := range tally.CheckedGroups(v, sweep) {
		planned += min(CountChecks(g.Workload, g.Sizes, sweep.Search.Checks), g.Limit, g.Unswept)
	}
	checks, _ := v.CheckProgress(sweep)
	left := max(checks.Left, planned-checks.Runs)
	return tally.RunsWith(v, sweep, now, proto.RunProgress{Done: checks.Runs, Left: left})
}

// EstimateRuns returns about how many runs a sweep takes that has just been submitted.
func EstimateRuns(v registry.View, sweep *registry.Sweep, now time.Time) int {
	runs := countKnownRuns(new(registry.Tally), v, sweep, now).Left
	isInWork := map[registry.GroupKey]bool{}
	for _, group := range lists.Group(listUnfinished(v, sweep), registry.AwaitedGroupOf) {
		isInWork[registry.AwaitedGroupOf(group[0])] = true
		runs += countRecordingsToIssue(group)
	}
	if !sweep.Remeasured {
		return runs
	}
	for _, r := range v.Records.All() {
		// The check runs that it repeats stay with the sweeps that have made them.
		isRepeated := r.IsCheck() && r.Settled == nil && isInWork[registry.AwaitedGroupOf(r)]
		if isRepeated && !slices.Contains(sweep.Checks, r.Key.Cell) {
			runs++
		}
	}
	return runs
}

// countRecordingsToIssue takes the unfinished cells of one group.
func countRecordingsToIssue(group []*registry.Record) int {
	var alone, sharing, issued int
	for _, r := range group {
		switch t := traitsOf(r); {
		case t.out || r.Recording() != nil:
			issued++
		case t.shares:
			sharing++
		default:
			alone++
		}
	}
	if esmfold.TraitsOf(group[0].Cell.Workload.Name).ExactModel || len(group) > mostRecorded {
		sharing = min(sharing, max(0, designLengths-issued-alone))
	}
	return alone + sharing
}
