package parts

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// A warning advises measuring again only if an agent is there to do it. Otherwise it says what stands in the way, as
// the matrix's standing does.

// Place is a job under a kind of quota, on the GPUs of one model and driver.
type Place struct {
	Origin      proto.Origin
	GPU, Driver string
	// Torch, and the version of Job, narrow those GPUs down if some have them.
	Torch string
	Job   proto.Workload
	Kind  proto.QuotaKind
}

// Place returns where some results were measured.
func (s Situation) Place() Place {
	return Place{s.Origin, s.Group.GPU, s.Group.Driver, s.FullTorch(s.Torch), s.Group.Workload, s.Kind}
}

// On returns the place of the same job on the GPUs that a part is for.
func (p Place) On(part Part) Place {
	p.Driver = part.Driver.Version
	p.Torch = part.Torch
	p.Job = part.Version
	return p
}

// Advise gives some warnings another remedy than to measure again, if no agent would do that at a place.
func (f *Fleet) Advise(at Place, warnings warning.List) warning.List {
	if !slices.ContainsFunc(warnings, func(w warning.Warning) bool { return w.Cause != "" }) {
		return warnings
	}
	remedy := f.findRemedy(at)
	return lists.Map(warnings, func(w warning.Warning) warning.Warning { return wording.WithRemedy(w, remedy) })
}

// adviseOnGap is Advise for some GPUs that a job's answer does not cover.
func (f *Fleet) adviseOnGap(at Place, gap cover.Gap) cover.Gap {
	if !gap.NeedsRuns() {
		return gap
	}
	at.Driver = gap.Driver
	at.Torch = ""
	if gap.Reason == proto.UncoveredTorch {
		at.Torch = gap.Torch
	}
	gap.Remedy = f.findRemedy(at)
	return gap
}

// findRemedy returns "" if an agent would measure a job at a place, or if the fleet knows no GPU there.
func (f *Fleet) findRemedy(at Place) string {
	job := at.Job.JobID(at.Origin)
	key := MemoKey{"remedy", at.GPU, at.Driver, at.Torch, job, at.Job.JobVersion(), at.Kind}
	return Remember(f, key, func() string { return f.chooseRemedy(at) })
}

func (f *Fleet) chooseRemedy(at Place) string {
	agents := f.listAgentsAt(at)
	if len(agents) == 0 {
		return ""
	}
	hasVersion := map[proto.AgentID]bool{}
	agents = lists.Keep(agents, func(a proto.AgentInfo) bool {
		version, hasJob := f.FindVersionOn(a, at.Job)
		hasVersion[a.ID] = hasJob && version.Equal(at.Job)
		return hasJob
	})
	if len(agents) == 0 {
		return wording.GiveTheJob
	}
	canEnforce := func(a proto.AgentInfo) bool { return at.Kind == "" || jobchange.CanEnforce(a, at.Kind) }
	agents = lists.Keep(agents, canEnforce)
	if len(agents) == 0 {
		return wording.CannotEnforce(at.Kind)
	}
	agents = prefer(agents, func(a proto.AgentInfo) bool { return a.Stack.Torch == at.Torch })
	agents = prefer(agents, func(a proto.AgentInfo) bool { return hasVersion[a.ID] })
	if !slices.ContainsFunc(agents, jobchange.TakesCells) {
		return statustext.StartOrForget
	}
	return ""
}

func (f *Fleet) listAgentsAt(at Place) []proto.AgentInfo {
	if f.LiveAgents == nil {
		return f.gpusByDriver(at.Origin, at.GPU)[at.Driver]
	}
	return lists.Keep(f.LiveAgents(), func(a proto.AgentInfo) bool {
		return a.Origin == at.Origin && a.Stack.GPU == at.GPU && a.Stack.Driver == at.Driver
	})
}

// prefer returns the agents that pass a test, or all if none does.
func prefer(agents []proto.AgentInfo, test func(proto.AgentInfo) bool) []proto.AgentInfo {
	if passed := lists.Keep(agents, test); len(passed) > 0 {
		return passed
	}
	return agents
}
