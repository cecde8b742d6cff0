package predict

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// If nothing misses, check runs add this part of the runs that certify a sweep. A job with an exact model needs fewer.
	checkShare, checkShareIfExact = 0.4, 0.125
	// runsPerCertifiedCell is a recording and the two runs around the boundary.
	runsPerCertifiedCell = 3
	// fewestChecks is one run for each way of choosing a size.
	fewestChecks = 3
)

// planChecks returns the next round of check runs in the formulas' domains, or none if the testing is over.
// Each tests the quota that the fleet answers for its size. draft is called only if its formulas are needed.
func planChecks(f plan.Fit, answers evidence.Group, draft func() []envelope.Formula) (checks []registry.AddCheck) {
	known := map[checkruns.Size]bool{}
	for _, rec := range slices.Concat(f.Records, f.Related, f.Checks, f.Failed) {
		known[checkruns.Size(sizeOf(rec))] = true
	}
	g := checkruns.Group{Runs: answers.CheckRuns(f.Sweep.ID), Planned: countPlannedChecks(f), Limit: f.Sweep.Search.Checks,
		Seed: fmt.Sprint(f.Group.Workload, f.Group.ChunkSize, proto.EnvString(f.Group.Env))}
	if g.IsOver() {
		return nil
	}
	formulas := draft()
	g.Gaps = answers.Gaps()
	g.Usable = func(s checkruns.Size) bool {
		return !known[s] && fitsCard(formulas, s, answers.CardMemory())
	}
	strategy := proto.StrategyBisect
	for _, rec := range f.Records {
		if plan.HasBoundary(rec) {
			g.Swept = append(g.Swept, checkruns.Size(sizeOf(rec)))
		}
		if rec.Prediction != nil && rec.Prediction.Boundary.Boundary > 0 {
			strategy = proto.StrategyPredict // the job's recordings can be replayed
		}
	}
	cell := f.Records[0].Cell
	cell.Step = proto.DefaultStep
	for _, pick := range checkruns.NextRound(g) {
		if quota, err := answers.RecommendForCheck(pick.SeqLen, pick.Batch); err == nil {
			cell.SeqLen, cell.Batch = pick.SeqLen, pick.Batch
			check := proto.Check{Sweep: f.Sweep.ID, Round: checkruns.LastRound(g.Runs) + 1, Why: pick.Why, Cap: quota.Quota}
			checks = append(checks, registry.AddCheck{Cell: cell, Check: check, Strategy: strategy})
		}
	}
	return checks
}

// fitsCard reports whether the formulas cover a size, and give it no more than the card has. 0 is an unknown card.
func fitsCard(formulas []envelope.Formula, s checkruns.Size, card proto.Bytes) (covered bool) {
	for _, f := range formulas {
		if f.Domain.Contains(s.SeqLen, s.Batch) {
			if covered = true; card > 0 && f.Bytes(s.SeqLen, s.Batch) > card {
				return false
			}
		}
	}
	return covered
}

// countPlannedChecks returns how many check runs are made if none misses. It grows with a limit above the default.
func countPlannedChecks(f plan.Fit) int {
	share, fewest := checkShare, fewestChecks
	if esmfold.TraitsOf(f.Group.Workload.Name).ExactModel {
		share, fewest = checkShareIfExact, 1
	}
	ownRuns := f.Sizes * runsPerCertifiedCell
	return max(fewest, int(share*float64(ownRuns*max(f.Sweep.Search.Checks, proto.DefaultChecks))/proto.DefaultChecks))
}
