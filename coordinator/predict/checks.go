package predict

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// newPicker returns what check runs are chosen from. draft is called only if its formulas are needed.
func newPicker(in fitInputs, draft func() []envelope.Formula) checkruns.Group {
	known := map[checkruns.Size]bool{}
	for _, rec := range slices.Concat(in.Records, in.Related, in.Checks, in.Failed) {
		known[checkSizeOf(rec)] = true
	}
	g := checkruns.Group{
		Swept: lists.Map(in.swept, checkSizeOf),
		Seed:  fmt.Sprint(in.Group.Workload, in.Group.ChunkSize, proto.EnvString(in.Group.Env)),
		Usable: func(s checkruns.Size) bool {
			if known[s] || !fitsCard(draft(), s, in.answers.CardMemory()) {
				return false
			}
			key := registry.Key{Origin: in.Key.Origin, Cell: in.cellAt(s).ID()}
			return in.view.Records.Get(key) == nil // the registry adds no check run for a cell that was cancelled
		},
	}
	if in.Sweep != nil {
		g.Runs = in.answers.CheckRuns(in.Sweep.ID)
		g.Planned = plan.CountChecks(in.Group.Workload.Name, in.Sizes, in.Sweep.Search.Checks)
		g.Limit = in.Sweep.Search.Checks
	}
	return g
}

// cellAt returns the cell of a check run.
func (in fitInputs) cellAt(s checkruns.Size) proto.Cell {
	cell := in.Records[0].Cell
	cell.SeqLen = s.SeqLen
	cell.Batch = s.Batch
	cell.Step = proto.DefaultStep
	return cell
}

// planChecks returns the next round of check runs in the formulas' domains, or none if the testing is over.
// Each tests the quota that the fleet answers for its size.
func planChecks(in fitInputs, g checkruns.Group, covered coverage) (checks []registry.AddCheck) {
	if in.Sweep == nil {
		return nil
	}
	g.Zones = covered.openZones(in.Sweep)
	if g.IsOver() {
		return nil
	}
	g.Gaps = in.answers.Gaps()
	strategy := proto.StrategyBisect
	for _, rec := range in.Records {
		if rec.Prediction != nil && rec.Prediction.Boundary.Boundary > 0 {
			strategy = proto.StrategyPredict // the job's recordings can be replayed
		}
	}
	round := checkruns.LastRound(g.Runs) + 1
	for _, pick := range checkruns.NextRound(g) {
		if quota, err := in.answers.RecommendForCheck(pick.SeqLen, pick.Batch); err == nil {
			check := proto.Check{Sweep: in.Sweep.ID, Round: round, Why: pick.Why, Cap: quota.Quota}
			checks = append(checks, registry.AddCheck{Cell: in.cellAt(pick.Size), Check: check, Strategy: strategy})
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
