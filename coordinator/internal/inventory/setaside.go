package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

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

// mustStop reports whether an agent is set aside even if no other can do the work.
func (vs Verdicts) mustStop(a proto.AgentInfo) bool {
	return vs[a.ID] != nil && vs[a.ID].misleads()
}

// SetAside returns the online agents that must leave the work queue to others.
func (vs Verdicts) SetAside(online []proto.AgentInfo) map[proto.AgentID]proto.SetAside {
	out, others := map[proto.AgentID]proto.SetAside{}, byPool(online, vs.canStandIn)
	for _, a := range online {
		canReplace := func(other proto.AgentInfo) bool { return hasWorkloadsOf(other, a) }
		if m := vs[a.ID]; m != nil && m.standsBack() && (vs.mustStop(a) || slices.ContainsFunc(others[poolOf(a.Origin, a.Stack)], canReplace)) {
			out[a.ID] = proto.SetAside{Agent: a.ID, Reason: statustext.SetAsideReason, OwnTorch: m.onlyTorch()}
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
