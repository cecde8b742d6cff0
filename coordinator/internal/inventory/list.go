package inventory

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// LastOnline returns the agents that were online when the inventory was last written, in the state unknown.
// It stands in for the queue's list while that cannot be had.
func LastOnline(v registry.View) (agents []proto.AgentInfo) {
	for _, gpu := range v.Inventory.GPUs {
		if gpu.Online {
			agents = append(agents, agentOf(gpu.Sighting, proto.AgentUnknown))
		}
	}
	return agents
}

func agentOf(s registry.Sighting, state proto.AgentState) proto.AgentInfo {
	return proto.AgentInfo{
		ID:       s.ID,
		Origin:   s.Origin,
		Stack:    s.Stack,
		Card:     s.Card,
		Baseline: s.Baseline,
		Host:     s.Host,
		State:    state,
	}
}

// List returns the online agents and the known GPUs that have none, each with its verdict, sorted by id.
// It includes what the leader has yet to store, so that no GPU is out of the list for a moment: sign-offs, and the GPUs
// in the runs of a registry from before the inventory.
func List(v registry.View, online, signedOff []proto.AgentInfo, now time.Time) []proto.AgentInfo {
	offline := make(map[proto.AgentID]registry.Sighting, len(v.Inventory.GPUs))
	if v.Inventory.Index == 0 {
		offline = findInRuns(v)
	}
	for id, gpu := range v.Inventory.GPUs {
		s := gpu.Sighting
		if s.Online {
			s.Seen = lastOnline(s, restoreTime(v, now), now)
		}
		offline[id] = s
	}
	for _, s := range SignOffs(v, signedOff) {
		offline[s.ID] = s
	}
	list := []proto.AgentInfo{}
	for _, a := range online {
		a.Missing = false
		a.Check = nil
		list = append(list, a)
		delete(offline, a.ID)
	}
	for _, s := range offline {
		a := agentOf(s, proto.AgentOffline)
		a.SeenUnixMS = s.Seen.UnixMilli()
		a.Missing = s.Missing
		a.MeantToRun = s.Stopped
		list = append(list, a)
	}
	addVerdicts(v, list)
	slices.SortFunc(list, func(a, b proto.AgentInfo) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// addVerdicts sets the check of each agent whose GPU the inventory knows as it is.
func addVerdicts(v registry.View, agents []proto.AgentInfo) {
	verdicts := Judge(v)
	for i, a := range agents {
		gpu := v.Inventory.GPUs[a.ID]
		if gpu == nil || gpu.Stack != a.Stack || gpu.Card != a.Card {
			continue
		}
		agents[i].Check = new(verdicts[a.ID].GPUCheck)
	}
}
