package inventory

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SetAsideReason is what an agent announces while it is set aside.
const SetAsideReason = "its GPU differs from the others of its model, so it runs no cells; see fleetctl agents list"

// SetAsideAdvice says what ends the wait when every online GPU of a model and driver is set aside.
const SetAsideAdvice = "start the offline agents of this model, or repair these GPUs. If the offline GPUs have changed too, check them again; " +
	"if they are gone for good, remove them with fleetctl agents forget"

// findOutvotedByOffline returns the models and drivers whose online GPUs are all set aside, or have no readings.
func (vs Verdicts) findOutvotedByOffline(online []proto.AgentInfo) map[poolKey]bool {
	pools := map[poolKey]bool{}
	for _, m := range vs {
		pools[poolOf(m.gpu.Origin, m.gpu.Stack)] = true
	}
	for _, a := range online {
		if m := vs[a.ID]; m != nil && !m.SetAside && m.readings != nil {
			delete(pools, poolOf(a.Origin, a.Stack))
		}
	}
	return pools
}

// onlyTorch reports whether another version of torch explains all that a majority holds against a GPU.
func (m *Verdict) onlyTorch() bool {
	return !slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted && !f.isOfTorch() })
}

// misleads reports whether a GPU's results would be wrong for the others. Those of another torch are not, since formulas
// are kept apart by torch, and memory in use only makes the card look smaller.
func (m *Verdict) misleads() bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted && !f.isOfTorch() && f.Reading != proto.ReadingOccupied })
}

// findStandIns returns the online agents that can take over the work of those that are set aside.
func (vs Verdicts) findStandIns(online []proto.AgentInfo) map[poolKey][]proto.AgentInfo {
	pools := map[poolKey][]proto.AgentInfo{}
	for _, a := range online {
		if m := vs[a.ID]; m != nil && !m.SetAside && (a.State == proto.AgentIdle || a.State == proto.AgentBusy) {
			pool := poolOf(a.Origin, a.Stack)
			pools[pool] = append(pools[pool], a)
		}
	}
	return pools
}

// mustStop reports whether an agent is set aside even if no other can do the work. An agent before 0.6.0 never
// is: it does not hear the order, and would run the same task for ever while its results are ignored.
func (vs Verdicts) mustStop(a proto.AgentInfo) bool {
	return vs[a.ID] != nil && vs[a.ID].misleads() && a.TakesChecks
}

// SetAside returns the online agents that must leave the work queue to others.
func (vs Verdicts) SetAside(online []proto.AgentInfo) map[proto.AgentID]proto.SetAside {
	out, others := map[proto.AgentID]proto.SetAside{}, vs.findStandIns(online)
	for _, a := range online {
		if m := vs[a.ID]; m != nil && m.SetAside && (vs.mustStop(a) || len(others[poolOf(a.Origin, a.Stack)]) > 0) {
			out[a.ID] = proto.SetAside{Agent: a.ID, Reason: SetAsideReason, OwnTorch: m.onlyTorch()}
		}
	}
	return out
}

// Spoiled returns the finished cells whose result rests on a GPU that is set aside. It waits until the checks of a model
// and driver have ended, because their verdicts can change until then, and until an agent that could run the cell is online.
// That may be the odd one itself: the cell then waits for another, and is not overlooked once the GPU is repaired or forgotten.
func (vs Verdicts) Spoiled(v registry.View, online []proto.AgentInfo) (keys []registry.Key) {
	runners, odd := vs.findStandIns(online), map[poolKey]bool{}
	for _, a := range online {
		if pool := poolOf(a.Origin, a.Stack); vs.mustStop(a) {
			runners[pool] = append(runners[pool], a)
		}
	}
	for _, m := range vs {
		if pool := poolOf(m.gpu.Origin, m.gpu.Stack); m.Running {
			delete(runners, pool)
		} else if m.SetAside {
			odd[pool] = true
		}
	}
	maps.DeleteFunc(odd, func(pool poolKey, _ bool) bool { return runners[pool] == nil })
	if len(odd) == 0 {
		return nil
	}
	var records []*registry.Record
	used := map[torchUse]bool{}
	for _, r := range v.Records.All() {
		if !odd[poolOfRecord(r)] || r.Settled == nil || r.Settled.State == proto.CellCancelled {
			continue
		}
		records = append(records, r)
		for i := range r.Runs {
			used[torchUseOf(v, r, &r.Runs[i], r.Runs[i].Stack.Torch)] = true
		}
	}
	for _, r := range records {
		for i := range r.Runs {
			run := &r.Runs[i]
			hasUsed := func(torch string) bool { return used[torchUseOf(v, r, run, torch)] }
			if vs[run.Agent].spoils(r, run, hasUsed) && anyRuns(runners[poolOfRecord(r)], r.Cell) {
				keys = append(keys, r.Key)
				break
			}
		}
	}
	slices.SortFunc(keys, registry.Key.Compare)
	return keys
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

// spoils reports whether a run was made on a GPU in the state in which it differs. The verdict may be nil.
// hasUsed reports whether the run's sweep also ran under a version of torch.
func (m *Verdict) spoils(r *registry.Record, run *registry.Run, hasUsed func(torch string) bool) bool {
	verdict := run.Outcome.Verdict()
	if m == nil || !m.SetAside || poolOf(m.gpu.Origin, m.gpu.Stack) != poolOfRecord(r) || verdict != proto.VerdictPass && verdict != proto.VerdictFail {
		return false
	}
	return slices.ContainsFunc(m.findings, func(f finding) bool {
		switch {
		case !f.outvoted:
			return false
		case f.Reading == proto.ReadingUsable:
			return run.Card.Total == m.gpu.Card.Total
		case f.Reading == proto.ReadingOccupied: // only recordings count, because a device quota takes memory on purpose
			usual, _ := occupiedOf(m.gpu)
			return run.Kind == proto.TaskRecord && readMeters(run.Meters).Occupied > usual-f.Bytes+tolerance
		case f.isOfTorch(): // the last nodes of a torch rollout are outvoted too, and their sweeps of before it stay
			return r.Cell.Torch == "" && run.Stack.Torch == f.torch && hasUsed(f.normalTorch)
		}
		return true
	})
}

func anyRuns(agents []proto.AgentInfo, c proto.Cell) bool {
	return slices.ContainsFunc(agents, func(a proto.AgentInfo) bool { return canRun(a, c) && c.RunsOn(a.Stack) })
}

// Runners returns a function that reports whether one of these agents could run a cell.
func Runners(agents []proto.AgentInfo) func(proto.Origin, proto.Cell) bool {
	pools := map[poolKey][]proto.AgentInfo{}
	for _, a := range agents {
		pool := poolOf(a.Origin, a.Stack)
		pools[pool] = append(pools[pool], a)
	}
	return func(origin proto.Origin, c proto.Cell) bool {
		return anyRuns(pools[poolKey{origin, c.GPU, c.Driver}], c)
	}
}
