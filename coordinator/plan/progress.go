package plan

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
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
	// mostReadWhileRunning is up to how many cells a sweep with tasks is read whole for each look at its progress.
	mostReadWhileRunning = 1000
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

// CountRunsMade returns how many times agents have started the job for a sweep.
func CountRunsMade(tally *registry.Tally, v registry.View, sweep *registry.Sweep) proto.RunCount {
	made := tally.CountRuns(v, sweep)
	addRepeatedChecks(&made, tally, v, sweep)
	return made
}

// CountRuns returns a sweep's progress: the runs of its anchors, its cells, and the check runs that follow them.
func CountRuns(tally *registry.Tally, v registry.View, sweep *registry.Sweep, now time.Time) proto.RunProgress {
	var repeated proto.RunCount
	checksLeft := countChecksLeft(tally, v, sweep) + addRepeatedChecks(&repeated, tally, v, sweep)
	runs := tally.RunsWith(v, sweep, now, proto.RunProgress{Done: repeated.Total(), Left: checksLeft})
	summary := tally.Summary(v, sweep)
	counts := summary.Counts
	isWorthReading := counts.Running == 0 || len(sweep.Cells) <= mostReadWhileRunning
	if counts.Pending > 0 && isWorthReading {
		runs.Left += countHeldBack(v, sweep)
	}
	if summary.State == registry.SweepRunning && len(sweep.Cells) <= mostReadWhileRunning {
		runs.Left += countRecordingsForNoise(v, sweep)
	}
	return runs
}

// countRecordingsForNoise returns how many recordings a sweep's cells want because their runs differ, besides those
// that are out.
func countRecordingsForNoise(v registry.View, sweep *registry.Sweep) (recordings int) {
	for _, id := range sweep.Cells {
		rec := v.RecordOf(sweep, id)
		if rec.Settled != nil {
			continue
		}
		made, _ := countRecordings(rec)
		if isRecordingOut(rec) {
			made++
		}
		recordings += max(0, facts.CountWantedRecordings(rec)-made)
	}
	return recordings
}

// countHeldBack returns how many recordings a sweep needs and has not issued, as when its new sizes wait for an anchor.
func countHeldBack(v registry.View, sweep *registry.Sweep) (recordings int) {
	records := lists.Map(sweep.Cells, func(id proto.CellID) *registry.Record { return v.RecordOf(sweep, id) })
	mayRecord := func(r *registry.Record) bool {
		return r.State() == proto.CellPending || r.Recording() != nil || traitsOf(r).out
	}
	familyOf := func(r *registry.Record) registry.FamilyKey {
		key, _ := familyKeysOf(r.Key.Origin, r.Cell)
		return key
	}
	for _, members := range lists.Group(lists.Keep(records, mayRecord), familyOf) {
		recordings += countRecordingsToIssue(dropBorrowers(members))
	}
	return recordings
}

// dropBorrowers leaves out the cells of a family that will be predicted from another cell of their size.
func dropBorrowers(members []*registry.Record) []*registry.Record {
	mayBorrow := func(r *registry.Record) bool {
		t := traitsOf(r)
		return t.waits && !t.out
	}
	pointOf := func(r *registry.Record) [2]int { return [2]int{r.Cell.SeqLen, r.Cell.Batch} }
	recorders := slices.DeleteFunc(slices.Clone(members), mayBorrow)
	hasRecorder := map[[2]int]bool{}
	for _, r := range recorders {
		hasRecorder[pointOf(r)] = true
	}
	for _, r := range members {
		if !hasRecorder[pointOf(r)] {
			hasRecorder[pointOf(r)] = true
			recorders = append(recorders, r)
		}
	}
	return recorders
}

// countChecksLeft returns how many of the check runs that a sweep pays for are still to come.
func countChecksLeft(tally *registry.Tally, v registry.View, sweep *registry.Sweep) int {
	planned := 0
	for _, g := range tally.CheckedGroups(v, sweep) {
		planned += min(CountChecks(g.Workload, g.Sizes, sweep.Search.Checks), g.Limit, g.Unswept)
	}
	checks, _ := v.CheckProgress(sweep)
	return max(checks.Left, planned-checks.Runs)
}

// addRepeatedChecks counts the check runs that a sweep has made again, and returns how many are still to come. They
// stay with the sweeps that first made them.
func addRepeatedChecks(made *proto.RunCount, tally *registry.Tally, v registry.View, sweep *registry.Sweep) (left int) {
	if !sweep.Remeasured {
		return 0
	}
	for _, r := range v.Records.All() {
		isRecent := r.Settled == nil || r.Settled.Index > sweep.Index
		if !r.IsCheck() || !isRecent || slices.Contains(sweep.Checks, r.Key.Cell) {
			continue
		}
		sponsor := v.Sweeps[r.Check.Sweep]
		isOfLaterSweep := sponsor != nil && sponsor.Index > sweep.Index
		if isOfLaterSweep || !tally.HasGroupOf(v, sweep, r) {
			continue
		}
		v.AddCheckRuns(made, r)
		if r.Settled == nil {
			left++
		}
	}
	return left
}

// EstimateRuns returns about how many runs a sweep takes that has just been submitted.
func EstimateRuns(v registry.View, sweep *registry.Sweep, now time.Time) int {
	return CountRuns(new(registry.Tally), v, sweep, now).Left
}

// countRecordingsToIssue takes cells of one family, each of which has a recording or waits for one.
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
