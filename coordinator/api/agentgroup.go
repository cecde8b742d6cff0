package api

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// AgentGroup is the agents with one GPU model and driver, sorted by host.
type AgentGroup struct {
	Origin      proto.Origin
	GPU, Driver string
	Hosts       int
	Agents      []proto.AgentInfo
}

// stack is a GPU model with a driver.
type stack struct {
	origin      proto.Origin
	gpu, driver string
}

// GroupAgents groups agents by GPU model and driver.
func GroupAgents(agents []proto.AgentInfo) (groups []AgentGroup) {
	sorted := slices.SortedStableFunc(slices.Values(agents), func(a, b proto.AgentInfo) int {
		return cmp.Or(cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Stack.GPU, b.Stack.GPU), cmp.Compare(a.Stack.Driver, b.Stack.Driver), cmp.Compare(a.Host, b.Host))
	})
	for _, alike := range lists.Group(sorted, func(a proto.AgentInfo) stack { return stack{a.Origin, a.Stack.GPU, a.Stack.Driver} }) {
		first, hosts := alike[0], lists.Distinct(alike, func(a proto.AgentInfo) string { return a.Host })
		groups = append(groups, AgentGroup{first.Origin, first.Stack.GPU, first.Stack.Driver, len(hosts), alike})
	}
	return groups
}
