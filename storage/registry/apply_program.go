package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

func (m *Machine) setProgramLocked(cmd *SetProgram) Reply {
	if why := refuseProgram(cmd); why != "" {
		return Reply{Refused: why}
	}
	inputs := slices.Sorted(slices.Values(cmd.Inputs))
	next := &Program{Family: cmd.Family, Inputs: slices.Compact(inputs), Digest: cmd.Program, Refused: cmd.Refused, NeedMore: cmd.NeedMore,
		Domains: slices.Clone(cmd.Domains), Tested: cmd.Tested, Stale: cmd.Stale, Revision: 1, Index: m.v.AppliedIndex, Set: m.v.AppliedTime}
	next.Jumps = cmd.Jumps
	before := m.v.Programs[cmd.Family]
	switch {
	case cmd.Stale != "" && (before == nil || before.Digest != cmd.Program):
		return Reply{Refused: "the memory model to mark as stale has already been replaced"}
	case before == nil:
	case cmd.Stale != "" && before.Stale != "":
		return Reply{}
	case cmd.Stale != "":
		doubted := *before // all but the doubt stays as it was committed
		doubted.Stale = cmd.Stale
		next = &doubted
	case before.MadeFrom(next.Inputs):
		return Reply{} // the first word on these recordings holds
	}
	if before != nil {
		next.Revision, next.Index, next.Set = before.Revision+1, m.v.AppliedIndex, m.v.AppliedTime
		next.Earlier = before.Earlier
		if before.Digest != "" && before.Digest != next.Digest {
			earlier := append(slices.Clip(before.Earlier), before.Digest)
			next.Earlier = slices.Clone(earlier[max(0, len(earlier)-ProgramHistoryLimit):])
		}
	}
	own(m, &m.v.Programs)[cmd.Family] = next
	m.noteEdgesLocked(cmd)
	return Reply{Accepted: true}
}

func refuseProgram(cmd *SetProgram) string {
	switch origin := cmd.Family.Origin; {
	case origin != proto.OriginMeasured && origin != proto.OriginSimulated:
		return "a memory model is made from measured or simulated recordings, not from " + string(origin) + " ones"
	case cmd.Family.Family == "":
		return "a memory model must name its workload family"
	case len(cmd.Inputs) == 0:
		return "a memory model needs at least one recording"
	case (cmd.Program == "") == (cmd.Refused == ""):
		return "exactly one of a memory model and a reason for its failure is required"
	case cmd.NeedMore && cmd.Refused == "":
		return "a finished memory model cannot ask for more recordings"
	case cmd.Stale != "" && cmd.Program == "":
		return "a memory model that does not exist cannot be marked as stale"
	case cmd.Program != "" && len(cmd.Domains) == 0:
		return "a memory model needs a range of lengths and batch sizes"
	}
	if err := cmd.Jumps.Validate(); err != nil {
		return "the memory model is damaged: " + err.Error()
	}
	return ""
}
