package fitting

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// PlanChecks returns the next round of check runs, or none if the testing is over. Each tests the quota that the fleet
// answers for its size.
func (f *Fit) PlanChecks() (checks []registry.AddCheck) {
	if f.Sweep == nil || f.restsOnOutdatedRuns() {
		return nil
	}
	g := f.describeChecks()
	if g.IsOver() {
		return nil
	}
	g.Gaps = f.answers.Gaps()
	round := checkruns.LastRound(g.Runs) + 1
	for _, pick := range checkruns.NextRound(g) {
		if quota, basis, err := f.answers.QuotaForCheck(pick.Size); err == nil {
			check := proto.Check{Sweep: f.Sweep.ID, Round: round, Why: pick.Why, Cap: quota}
			check.Estimated = basis == answer.BasisNeighbour && !f.answers.Models.IsOutdone()
			cell := f.cellAt(pick.Size)
			checks = append(checks, registry.AddCheck{
				Cell:       cell,
				Check:      check,
				Strategy:   f.chooseStrategy(),
				TestsSince: f.answers.OldestRun(),
				JoinsCell:  f.findRecord(cell) != nil,
			})
		}
	}
	return checks
}

// restsOnOutdatedRuns reports whether a check run would be void from the start. The planner would delete it, and ask
// for another fit, without end.
func (f *Fit) restsOnOutdatedRuns() bool {
	oldest := f.answers.OldestRun()
	return oldest > 0 && oldest < f.view.Inventory.Increases.NewestOf(f.Key.Origin, &f.Records[0].Cell).Index
}

func (f *Fit) describeChecks() checkruns.Group {
	g := checkruns.Group{
		Swept:   slices.Clone(f.group.Swept),
		Runs:    f.answers.Models.RunsBySweep(f.answers.Checks())[f.Sweep.ID],
		Planned: plan.CountChecks(f.Group.Workload.Name, f.Sizes, f.Sweep.Search.Checks),
		Limit:   f.MostChecks,
		Seed:    fmt.Sprint(f.Group.Workload, f.Group.ChunkSize, proto.EnvString(f.Group.Env)),
	}
	isKnown := map[facts.Size]bool{}
	for _, rec := range slices.Concat(f.Records, f.Checks, f.Failed, lists.Keep(f.Related, f.settlesItsSize)) {
		isKnown[sizeOf(rec)] = true
	}
	g.Usable = func(size facts.Size) bool { return !isKnown[size] && f.fitsCard(size) && f.isFree(size) }
	vouched := f.answers.Vouched()
	// No check runs are added to vouch for the sizes of a sweep that wants none.
	wanted := proto.Domain{SeqLen: proto.Range{1, f.Largest.SeqLen}, Batch: proto.Range{1, f.Largest.Batch}}
	sizes := f.group.Range().Within(wanted)
	// A corner that could not run leaves the next size as the corner, which is unlikely to do better.
	if !slices.ContainsFunc(g.Runs, func(run checkruns.Run) bool { return run.Rejected || run.Misfit }) {
		g.Zones = checkruns.ListCorners(sizes.Without(vouched.Between...), vouched.Between)
	}
	g.Zones = append(g.Zones, checkruns.ListFarEnds(sizes, vouched.Between, vouched.Checked)...)
	g.Zones = append(g.Zones, f.answers.Models.ListZonesAboveChecks(sizes)...)
	if len(sizes) > 0 {
		span := sizes.Span()
		g.Zones = append(g.Zones, g.ListGuessZones(f.answers.Models.ListWideGuesses(span.Batch[1]), span)...)
	}
	g.Zones = append(g.Zones, g.ListHighZones(f.answers.Models.ListFarTooHigh, f.answers.Models.IsRefuted())...)
	g.Jumps = f.describeJumps(wanted)
	g.MayHaveSteps = !esmfold.TraitsOf(f.Group.Workload.Name).ExactModel
	return g
}

// isFree reports whether the registry would take a check run of some size. It takes none for a cell that it has, even
// if that was cancelled, unless another sweep has yet to run it.
func (f *Fit) isFree(size facts.Size) bool {
	record := f.findRecord(f.cellAt(size))
	return record == nil || (record.CanBecomeCheck() && f.view.CanStore(registry.FeatureJoinedChecks))
}

// settlesItsSize reports whether a recorded cell makes a check run of its size useless. A recording that cannot be
// replayed does not tell which side of a jump its size is on, so the search for the jump may still need that size.
func (f *Fit) settlesItsSize(rec *registry.Record) bool {
	_, err := allocator.SettingsFromEnv(rec.ReplayedCell().AllocatorEnv())
	canBeReplayed := err == nil
	return canBeReplayed || !f.answers.Models.IsInGap(sizeOf(rec))
}

// chooseStrategy returns StrategyPredict if the job's recordings can be replayed, or if it takes more of them to
// settle its jumps.
func (f *Fit) chooseStrategy() proto.Strategy {
	isPredicted := func(rec *registry.Record) bool {
		return rec.Prediction != nil && rec.Prediction.Boundary.Boundary > 0
	}
	if slices.ContainsFunc(f.Records, isPredicted) || !f.answers.Models.Jumps().IsZero() {
		return proto.StrategyPredict
	}
	return proto.StrategyBisect
}

// cellAt returns the cell of a check run. It is like the group's others, but names their torch if that cell has already
// run under another.
func (f *Fit) cellAt(size facts.Size) proto.Cell {
	cell := f.Records[0].Cell
	cell.SeqLen = size.SeqLen
	cell.Batch = size.Batch
	cell.Step = proto.DefaultStep
	taken := f.findRecord(cell)
	if taken == nil || !cell.Workload.UsesAgentsTorch() {
		return cell
	}
	if ranUnder := taken.Group().Torch; ranUnder != "" && ranUnder != f.Group.Torch {
		cell.CUDA = f.Group.CUDA
		cell.Torch = f.Group.Torch
	}
	return cell
}

func (f *Fit) findRecord(cell proto.Cell) *registry.Record {
	return f.view.Records.Get(registry.Key{Origin: f.Key.Origin, Cell: cell.ID()})
}

// fitsCard reports whether the draft covers a size, and gives it no more than the card has. An amount far above
// what a larger run needed does not count, since only a run shows whether it is right.
func (f *Fit) fitsCard(size facts.Size) bool {
	formulas := lists.Keep(f.draft(), func(c envelope.Formula) bool {
		return c.Domain.Contains(size.SeqLen, size.Batch)
	})
	exceeds := func(c envelope.Formula) bool {
		amount := c.Bytes(size.SeqLen, size.Batch)
		return f.group.Card > 0 && amount > f.group.Card && !f.answers.Models.IsFarTooHigh(size, amount)
	}
	return len(formulas) > 0 && !slices.ContainsFunc(formulas, exceeds)
}
