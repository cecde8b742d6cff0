package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Spoiled returns the finished cells whose result rests on a GPU that is set aside. It waits until the checks of a
// model and driver have ended, because their verdicts can change until then, and until an agent that could run the cell
// is online. That may be the odd one itself: the cell then waits for another, and is not overlooked once the GPU is
// repaired or forgotten.
func (vs Verdicts) Spoiled(v registry.View, online []proto.AgentInfo) (keys []registry.Key) {
	runners := vs.findRunnersBesideOddGPUs(online)
	if len(runners) == 0 {
		return nil
	}
	var records []*registry.Record
	torchesUsed := map[torchUse]bool{}
	for _, r := range v.Records.All() {
		hasResult := r.Settled != nil && r.Settled.State != proto.CellCancelled
		if !hasResult || runners[poolOfRecord(r)] == nil {
			continue
		}
		records = append(records, r)
		for i := range r.Runs {
			torchesUsed[torchUseOf(v, r, &r.Runs[i], r.Runs[i].Stack.Torch)] = true
		}
	}
	for _, r := range records {
		if vs.hasSpoiledRun(v, r, torchesUsed) && anyRuns(runners[poolOfRecord(r)], r.Cell) {
			keys = append(keys, r.Key)
		}
	}
	slices.SortFunc(keys, registry.Key.Compare)
	return keys
}

// findRunnersBesideOddGPUs returns the agents that could run cells again, for each model and driver that has an odd GPU
// and no running check.
func (vs Verdicts) findRunnersBesideOddGPUs(online []proto.AgentInfo) map[poolKey][]proto.AgentInfo {
	hasOdd := map[poolKey]bool{}
	isChecking := map[poolKey]bool{}
	for _, m := range vs {
		pool := poolOf(m.gpu.Origin, m.gpu.Stack)
		hasOdd[pool] = hasOdd[pool] || m.standsBack()
		isChecking[pool] = isChecking[pool] || m.Running
	}
	return byPool(online, func(a proto.AgentInfo) bool {
		pool := poolOf(a.Origin, a.Stack)
		takesCells := vs.canStandIn(a) || vs.mustStop(a)
		return hasOdd[pool] && !isChecking[pool] && takesCells
	})
}

func (vs Verdicts) hasSpoiledRun(v registry.View, r *registry.Record, torchesUsed map[torchUse]bool) bool {
	for i := range r.Runs {
		run := &r.Runs[i]
		hasUsed := func(torch string) bool { return torchesUsed[torchUseOf(v, r, run, torch)] }
		if m := vs[run.Agent]; m != nil && m.spoils(r, run, hasUsed) {
			return true
		}
	}
	return false
}

// torchUse says that a sweep ran a workload under a version of torch.
type torchUse struct {
	pool            poolKey
	sweep           proto.MatrixID
	workload, torch string
}

// torchUseOf names the use of a version of torch by the sweep that asked for a run.
func torchUseOf(v registry.View, r *registry.Record, run *registry.Run, torch string) torchUse {
	use := torchUse{pool: poolOfRecord(r), workload: r.Cell.Workload.Name, torch: torch}
	if r.Check != nil {
		use.sweep = r.Check.Sweep
	}
	for _, id := range r.Sweeps {
		if use.sweep == "" || v.Sweeps[id].Index < run.Index {
			use.sweep = id
		}
	}
	return use
}

// spoils reports whether a run was made on a GPU in the state in which it differs. hasUsed reports whether the run's
// sweep also ran under a version of torch.
func (m *Verdict) spoils(r *registry.Record, run *registry.Run, hasUsed func(torch string) bool) bool {
	verdict := run.Outcome.Verdict()
	decided := verdict == proto.VerdictPass || verdict == proto.VerdictFail
	samePool := poolOf(m.gpu.Origin, m.gpu.Stack) == poolOfRecord(r)
	if !decided || !samePool || !m.standsBack() {
		return false
	}
	// The last nodes of a torch rollout have the rarer torch too, and their sweeps of before it stay.
	mixesTorches := func(own, usual string) bool {
		return r.Cell.Torch == "" && run.Stack.Torch == own && hasUsed(usual)
	}
	if m.usualTorch != "" && mixesTorches(m.gpu.Stack.Torch, m.usualTorch) {
		return true
	}
	return slices.ContainsFunc(m.findings, func(f finding) bool {
		switch {
		case !f.outvoted || m.reportedAsNormal(f, r):
			return false
		case f.isOfTorch():
			return mixesTorches(f.torch, f.normalTorch)
		}
		return m.showedIn(f, r, run)
	})
}

// reportedAsNormal reports whether a cell was measured again on the GPU while that was normal as it is now, and better
// GPUs have outnumbered it since. The result stays, or a rollout's report would take back what the GPU still needs.
func (m *Verdict) reportedAsNormal(f finding, r *registry.Record) bool {
	largerContext := f.inBaseline && f.Reading == proto.ReadingContext && f.Bytes > 0
	smallerCard := f.Reading == proto.ReadingUsable && f.Bytes < 0
	isWorse := largerContext || smallerCard
	return isWorse && m.gpu.WasNormal && r.MustRecord()
}

// showedIn reports whether the GPU may already have differed in this way at the time of a run.
func (m *Verdict) showedIn(f finding, r *registry.Record, run *registry.Run) bool {
	then := facts.DescribeRun(r.Cell, run)
	now := cover.GPU{
		Context: cover.ReadingOf(m.gpu.Baseline.Context),
		Total:   cover.ReadingOf(m.gpu.Card.Total),
		Usable:  cover.ReadingOf(m.gpu.Baseline.Usable),
	}
	switch {
	case f.inBaseline:
		return !then.HasOtherContext(now)
	case f.Reading == proto.ReadingUsable:
		return !then.HasOtherCard(now)
	case f.Reading == proto.ReadingOccupied: // only recordings count, because a device quota takes memory on purpose
		own, _ := occupiedOf(m.gpu)
		normal := own - f.Bytes
		return run.Kind == proto.TaskRecord && readMeters(run.Meters).Occupied > normal+tolerance
	}
	return true
}
