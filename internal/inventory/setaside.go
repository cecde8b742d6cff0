package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SetAsideReason is what an agent announces while it is set aside.
const SetAsideReason = "its GPU differs from the others of its model, so it runs no cells; see fleetctl agents list"

// onlyTorch reports whether another version of torch explains all that a majority holds against a GPU.
func (m *Verdict) onlyTorch() bool {
	return !slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted && !f.isOfTorch() })
}

// findStandIns returns the online agents that can take over the work of those that are set aside.
func findStandIns(verdicts map[proto.AgentID]*Verdict, online []proto.AgentInfo) map[poolKey][]proto.AgentInfo {
	pools := map[poolKey][]proto.AgentInfo{}
	for _, a := range online {
		if m := verdicts[a.ID]; m != nil && !m.SetAside && (a.State == proto.AgentIdle || a.State == proto.AgentBusy) {
			pool := poolOf(a.Origin, a.Stack)
			pools[pool] = append(pools[pool], a)
		}
	}
	return pools
}

// SetAside returns the online agents that must leave the work queue to others. One that only has another torch
// goes on with the cells of that version, and with all cells while no other agent can run them, since
// formulas are kept apart by torch.
func SetAside(verdicts map[proto.AgentID]*Verdict, online []proto.AgentInfo) map[proto.AgentID]proto.SetAside {
	out, others := map[proto.AgentID]proto.SetAside{}, findStandIns(verdicts, online)
	for _, a := range online {
		if m := verdicts[a.ID]; m != nil && m.SetAside && (!m.onlyTorch() || len(others[poolOf(a.Origin, a.Stack)]) > 0) {
			out[a.ID] = proto.SetAside{Agent: a.ID, Reason: SetAsideReason, OwnTorch: m.onlyTorch()}
		}
	}
	return out
}

// Spoiled returns the finished cells whose result rests on a GPU that is set aside, and that another agent can run again.
// It waits until the checks of a model and driver have ended, because their verdicts can change until then.
func Spoiled(v registry.View, verdicts map[proto.AgentID]*Verdict, online []proto.AgentInfo) (keys []registry.Key) {
	others, odd := findStandIns(verdicts, online), map[poolKey]bool{}
	for _, m := range verdicts {
		pool := poolOf(m.gpu.Origin, m.gpu.Stack)
		if m.Running {
			delete(others, pool)
		}
		if m.SetAside {
			odd[pool] = true
		}
	}
	if len(odd) == 0 {
		return nil
	}
	var records []*registry.Record
	torches := map[poolKey]map[string]int{}
	for _, r := range v.Records.All() {
		pool := poolOfRecord(r)
		if !odd[pool] || r.Settled == nil || r.Settled.State == proto.CellCancelled {
			continue
		}
		if records = append(records, r); torches[pool] == nil {
			torches[pool] = map[string]int{}
		}
		if torch := r.Group().Torch; r.Cell.Torch == "" && torch != "" {
			torches[pool][torch]++
		}
	}
	for _, r := range records {
		pool := poolOfRecord(r)
		spoils := func(run registry.Run) bool { return verdicts[run.Agent].spoils(r, run, torches[pool]) }
		if slices.ContainsFunc(r.Runs, spoils) && anyRuns(others[pool], r.Cell) {
			keys = append(keys, r.Key)
		}
	}
	slices.SortFunc(keys, registry.Key.Compare)
	return keys
}

// spoils reports whether a run was made on a GPU in the state in which it differs. The verdict may be nil.
// torches counts the model's cells that name no torch, by the version that they ran under.
func (m *Verdict) spoils(r *registry.Record, run registry.Run, torches map[string]int) bool {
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
		case f.isOfTorch(): // the last nodes of a torch rollout are outvoted too, and their results stay
			return r.Cell.Torch == "" && run.Stack.Torch == f.torch && torches[f.normalTorch] >= torches[f.torch]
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
