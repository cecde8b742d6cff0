package predict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// If nothing misses, check runs add this part of the runs that certify a sweep. ESMFold needs fewer,
	// because its allocations are known to follow polynomials.
	checkShare, checkShareOfESMFold = 0.4, 0.125
	// runsPerCertifiedCell is a recording and the two runs around the boundary.
	runsPerCertifiedCell = 3
	// fewestChecks is one run for each way of choosing a size.
	fewestChecks = 3
	// assumedShortfall stands in for the shortfall of a run that failed, which is not known.
	assumedShortfall = 0.05
)

// checker tests the answers of one group with check runs.
type checker struct {
	plan.Fit
	models trustedModels
	// runs are the finished check runs, by the sweep that paid for them.
	runs map[proto.MatrixID][]checkruns.Run
}

func newChecker(f plan.Fit, models trustedModels) checker {
	c := checker{f, models, map[proto.MatrixID][]checkruns.Run{}}
	for _, rec := range f.Checks {
		run := checkruns.Run{Size: sizeOf(rec), Round: rec.Check.Round, Rejected: !rec.Tested()}
		run.Used = float64(rec.LeastNeed()) / float64(rec.Check.Cap)
		if rec.Missed() {
			run.Shortfall = run.Used - 1
			run.Unexplained = c.modelCap(run.Size, 0) < allocatorNeed(f, rec, rec.LeastNeed())
			if rec.FailedQuota() > 0 {
				run.Shortfall = max(run.Shortfall, assumedShortfall)
			}
		}
		c.runs[rec.Check.Sweep] = append(c.runs[rec.Check.Sweep], run)
	}
	return c
}

func sizeOf(rec *registry.Record) checkruns.Size {
	return checkruns.Size{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch}
}

// count returns how many check runs have tested the group's answers, and how many of them missed.
func (c checker) count() (checked proto.Checked) {
	for _, rec := range c.Checks {
		if rec.Tested() {
			checked.Runs++
		}
		if rec.Missed() {
			checked.Misses++
		}
	}
	return checked
}

// missShare returns the part of a boundary that is added to the group's answers because check runs kept missing.
func (c checker) missShare() (share float64) {
	for _, id := range slices.Sorted(maps.Keys(c.runs)) { // in a fixed order, so that the sum is always the same
		share += checkruns.MissShare(c.runs[id], c.Sweep != nil && id == c.Sweep.ID && len(c.runs[id]) < c.Sweep.Search.Checks)
	}
	return share
}

// modelCap returns the cap that a quota from the memory models has at a size, or 0 if they do not cover it.
func (c checker) modelCap(s checkruns.Size, missShare float64) proto.Bytes {
	boundary := c.models.boundary(s.SeqLen, s.Batch)
	if boundary == 0 {
		return 0
	}
	e := sizing.Evidence{Boundary: boundary}.Allow(sizing.Addresses, "").Add(sizing.FailedRun, proto.Bytes(missShare*float64(boundary)), "")
	return sizing.Size(e, cards.Card{}).Cap
}

// nextRound returns the check runs that test these formulas, or none if the testing is over.
func (c checker) nextRound(formulas []proto.Coefficients) (checks []registry.AddCheck) {
	if c.Sweep == nil {
		return nil
	}
	known, cardMemory := map[checkruns.Size]bool{}, proto.Bytes(0)
	for _, rec := range slices.Concat(c.Records, c.Related, c.Checks, c.Failed) {
		known[sizeOf(rec)] = true
		for _, run := range rec.Runs {
			cardMemory = max(cardMemory, run.Card.Total)
		}
	}
	g := checkruns.Group{Gaps: c.models.gaps(), Runs: c.runs[c.Sweep.ID], Planned: c.plannedRuns(), Limit: c.Sweep.Search.Checks,
		Seed: fmt.Sprint(c.Group.Workload, c.Group.ChunkSize, proto.EnvString(c.Group.Env))}
	g.Usable = func(s checkruns.Size) bool {
		fits := cardMemory == 0 || evaluate(formulas, proto.TargetReserve, s) <= cardMemory
		return !known[s] && fits && c.recommend(formulas, s) > 0
	}
	strategy := proto.StrategyBisect
	for _, rec := range c.Records {
		if plan.HasBoundary(rec) {
			g.Swept = append(g.Swept, sizeOf(rec))
		}
		if rec.Prediction != nil && rec.Prediction.Boundary.Boundary > 0 {
			strategy = proto.StrategyPredict // the job's recordings can be replayed
		}
	}
	cell := c.Records[0].Cell
	cell.Step = proto.DefaultStep
	for _, pick := range checkruns.NextRound(g) {
		cell.SeqLen, cell.Batch = pick.SeqLen, pick.Batch
		check := proto.Check{Sweep: c.Sweep.ID, Round: checkruns.LastRound(g.Runs) + 1, Why: pick.Why, Cap: c.recommend(formulas, pick.Size)}
		checks = append(checks, registry.AddCheck{Cell: cell, Check: check, Strategy: strategy})
	}
	return checks
}

// plannedRuns returns how many check runs are made if none misses. It grows with a limit above the default.
func (c checker) plannedRuns() int {
	share, fewest := checkShare, fewestChecks
	if c.Group.Workload.Name == workloads.ESMFold {
		share, fewest = checkShareOfESMFold, 1
	}
	ownRuns := c.Sizes * runsPerCertifiedCell
	return max(fewest, int(share*float64(ownRuns*max(c.Sweep.Search.Checks, proto.DefaultChecks))/proto.DefaultChecks))
}

// recommend returns the lowest quota of the group's kind that the fleet hands out for a size, or 0 if it has none.
func (c checker) recommend(formulas []proto.Coefficients, s checkruns.Size) proto.Bytes {
	formula := evaluate(formulas, proto.TargetCap, s)
	quota := formula
	if byModel := c.modelCap(s, c.missShare()); byModel > 0 {
		quota = min(quota, byModel)
	}
	if c.Key.QuotaKind != proto.QuotaAllocator {
		quota = max(0, evaluate(formulas, proto.TargetReserve, s)-(formula-quota))
	}
	return quota.RoundUp(proto.DefaultStep)
}

// evaluate returns a target's formula at a size, or 0 if no formula covers the size.
func evaluate(formulas []proto.Coefficients, target string, s checkruns.Size) proto.Bytes {
	for _, f := range formulas {
		if f.Target == target && f.Domain.Contains(s.SeqLen, s.Batch) {
			return f.Bytes(s.SeqLen, s.Batch)
		}
	}
	return 0
}
