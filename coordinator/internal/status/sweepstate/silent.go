package sweepstate

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// BlameSilentAgents changes the advice of a wait for an agent if its GPU and driver have agents that never signed off.
// Nobody need start one then, if its machine is only too busy for it to announce itself.
func BlameSilentAgents(waits []proto.Wait, v registry.View, origin proto.Origin, online []proto.AgentInfo) {
	for i, wait := range waits {
		pool := proto.PoolOf(origin, wait.GPU, wait.Driver)
		isInPool := func(a proto.AgentInfo) bool { return a.Stack.Pool(a.Origin) == pool }
		if wait.Reason != proto.WaitNoAgent || slices.ContainsFunc(online, isInPool) {
			continue
		}
		var silent []proto.AgentInfo
		for _, gpu := range v.Inventory.GPUs {
			agent := proto.AgentInfo{ID: gpu.ID, Origin: gpu.Origin, Stack: gpu.Stack, Host: gpu.Host}
			if isInPool(agent) && (gpu.Online || gpu.Missing) {
				silent = append(silent, agent)
			}
		}
		if len(silent) > 0 {
			waits[i].Advice = "check whether these hosts are down or overloaded: " + statustext.ListHosts(silent)
		}
	}
}
