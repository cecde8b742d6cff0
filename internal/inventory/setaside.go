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
const SetAsideAdvice = "start the offline agents of this model, or repair these GPUs"

// standsBack reports whether a GPU should leave the cells of others alone: it is set aside, or has another torch.
func (m *Verdict) standsBack() bool { return m.SetAside || m.usualTorch != "" }

// onlyTorch reports whether another version of torch explains all that a majority holds against a GPU.
func (m *Verdict) onlyTorch() bool {
	return !slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted && !f.isOfTorch() })
}

// misleads reports whether a GPU's results would be wrong for the others. Those of another torch are not, since formulas
// are kept apart by torch, and memory in use only makes the card look smaller.
func (m *Verdict) misleads() bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted && !f.isOfTorch() && f.Reading != proto.ReadingOccupied })
}

// byPool sorts the agents that pass a test by model and driver.
func byPool(agents []proto.AgentInfo, wanted func(proto.AgentInfo) bool) map[poolKey][]proto.AgentInfo {
	pools := map[poolKey][]proto.AgentInfo{}
	for _, a := range agents {
		if pool := poolOf(a.Origin, a.Stack); wanted(a) {
			pools[pool] = append(pools[pool], a)
		}
	}
	return pools
}

// canStandIn reports whether an agent can take over the work of those that are set aside.
func (vs Verdicts) canStandIn(a proto.AgentInfo) bool {
	return vs[a.ID] != nil && !vs[a.ID].standsBack() && (a.State == proto.AgentIdle || a.State == proto.AgentBusy)
}

// mustStop reports whether an agent is set aside even if no other can do the work. An agent before 0.6.0 never
// is: it does not hear the order, and would run the same task for ever while its results are ignored.
func (vs Verdicts) mustStop(a proto.AgentInfo) bool {
	return vs[a.ID] != nil && vs[a.ID].misleads() && a.TakesChecks
}

// SetAside returns the online agents that must leave the work queue to others.
func (vs Verdicts) SetAside(online []proto.AgentInfo) map[proto.AgentID]proto.SetAside {
	out, others := map[proto.AgentID]proto.SetAside{}, byPool(online, vs.canStandIn)
	for _, a := range online {
		canReplace := func(other proto.AgentInfo) bool { return hasWorkloadsOf(other, a) }
		if m := vs[a.ID]; m != nil && m.standsBack() && (vs.mustStop(a) || slices.ContainsFunc(others[poolOf(a.Origin, a.Stack)], canReplace)) {
			out[a.ID] = proto.SetAside{Agent: a.ID, Reason: SetAsideReason, OwnTorch: m.onlyTorch()}
		}
	}
	return out
}

// hasWorkloadsOf reports whether an agent can run every workload that another can.
func hasWorkloadsOf(a, other proto.AgentInfo) bool {
	for name, text := range other.Commands {
		if a.Commands[name] != text {
			return false
		}
	}
	return a.Stack.Transformers != "" || other.Stack.Transformers == ""
}

// Spoiled returns the finished cells whose result rests on a GPU that is set aside. It waits until the checks of a model
// and driver have ended, because their verdicts can change until then, and until an agent that could run the cell is online.
// That may be the odd one itself: the cell then waits for another, and is not overlooked once the GPU is repaired or forgotten.
func (vs Verdicts) Spoiled(v registry.View, online []proto.AgentInfo) (keys []registry.Key) {
	runners := byPool(online, func(a proto.AgentInfo) bool { return vs.canStandIn(a) || vs.mustStop(a) })
	odd := map[poolKey]bool{}
	for _, m := range vs {
		if pool := poolOf(m.gpu.Origin, m.gpu.Stack); m.Running {
			delete(runners, pool)
		} else if m.standsBack() {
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
	if m == nil || !m.standsBack() || poolOf(m.gpu.Origin, m.gpu.Stack) != poolOfRecord(r) || verdict != proto.VerdictPass && verdict != proto.VerdictFail {
		return false
	}
	// The last nodes of a torch rollout have the rarer torch too, and their sweeps of before it stay.
	if m.usualTorch != "" && r.Cell.Torch == "" && run.Stack.Torch == m.gpu.Stack.Torch && hasUsed(m.usualTorch) {
		return true
	}
	return slices.ContainsFunc(m.findings, func(f finding) bool {
		switch {
		case !f.outvoted:
			return false
		case f.inBaseline:
			return !disagree(contextOf(r.Cell, run.Meters), m.gpu.Baseline.Context)
		case f.Reading == proto.ReadingUsable:
			usable := run.Meters.DeviceTotal
			return run.Card.Total == m.gpu.Card.Total && (usable == nil || !disagree(*usable, m.gpu.Baseline.Usable))
		case f.Reading == proto.ReadingOccupied: // only recordings count, because a device quota takes memory on purpose
			usual, _ := occupiedOf(m.gpu)
			return run.Kind == proto.TaskRecord && readMeters(run.Meters).Occupied > usual-f.Bytes+tolerance
		case f.isOfTorch():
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
	pools := byPool(agents, func(proto.AgentInfo) bool { return true })
	return func(origin proto.Origin, c proto.Cell) bool {
		return anyRuns(pools[poolKey{origin, c.GPU, c.Driver}], c)
	}
}
