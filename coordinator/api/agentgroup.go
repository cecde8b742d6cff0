package api

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// AgentGroup is the agents with one GPU model and driver, sorted by host.
type AgentGroup struct {
	Origin      proto.Origin
	GPU, Driver string
	Hosts       int
	Agents      []proto.AgentInfo
}

// GroupAgents groups agents by GPU model and driver.
func GroupAgents(agents []proto.AgentInfo) (groups []AgentGroup) {
	byGroup := func(a, b proto.AgentInfo) int {
		return cmp.Or(cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Stack.GPU, b.Stack.GPU), cmp.Compare(a.Stack.Driver, b.Stack.Driver))
	}
	sorted := slices.SortedStableFunc(slices.Values(agents), func(a, b proto.AgentInfo) int { return cmp.Or(byGroup(a, b), cmp.Compare(a.Host, b.Host)) })
	for i, a := range sorted {
		if i == 0 || byGroup(sorted[i-1], a) != 0 {
			groups = append(groups, AgentGroup{Origin: a.Origin, GPU: a.Stack.GPU, Driver: a.Stack.Driver})
		}
		g := &groups[len(groups)-1]
		if len(g.Agents) == 0 || sorted[i-1].Host != a.Host {
			g.Hosts++
		}
		g.Agents = append(g.Agents, a)
	}
	return groups
}
