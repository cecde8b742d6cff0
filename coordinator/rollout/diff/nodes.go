package diff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Nodes says how far a rollout has come among the machines that have its GPU model, online or not.
type Nodes struct {
	NodeCounts
	GPUs          NodeCounts     `json:"gpus" doc:"The same counts for single GPUs."`
	DifferentGPUs []DifferentGPU `json:"different_gpus" doc:"The upgraded GPUs that differ from the others."`
}

// NodeCounts counts nodes or GPUs. A node is upgraded or checked once all its GPUs of the model are.
type NodeCounts struct {
	Total     int `json:"total" doc:"How many have the rollout's GPU model."`
	Upgraded  int `json:"upgraded" doc:"How many of them have the new stack."`
	Checked   int `json:"checked" doc:"How many were checked on the new stack, and found good or different."`
	Different int `json:"different" doc:"How many were found different on the new stack."`
}

// DifferentGPU is a GPU that its check found to differ from the others of its model and driver.
type DifferentGPU struct {
	ID   proto.AgentID `json:"id" doc:"The id of the GPU's agent."`
	Host string        `json:"host,omitempty" doc:"The machine's name."`
	Why  string        `json:"why" doc:"What differs, and the likely cause."`
}

// IsUpgraded reports whether a GPU's stack is the new one of a rollout. Torch and CUDA count only if nothing else changed.
func IsUpgraded(s, from, to proto.Stack) bool {
	onlyTorch := from.GPU == to.GPU && from.Driver == to.Driver && (from.Torch != to.Torch || from.CUDA != to.CUDA)
	return s.GPU == to.GPU && s.Driver == to.Driver && (!onlyTorch || s.Torch == to.Torch && s.CUDA == to.CUDA)
}

// CountNodes counts the GPUs of a rollout from one stack to another. It returns nil if the fleet
// knows no GPU of the new stack's model, and if the stack did not change.
func CountNodes(agents []proto.AgentInfo, origin proto.Origin, from, to proto.Stack) *Nodes {
	if IsUpgraded(from, from, to) {
		return nil
	}
	nodes, hosts := &Nodes{DifferentGPUs: []DifferentGPU{}}, map[string]*NodeCounts{}
	for _, a := range agents {
		if a.Origin != origin || a.Stack.GPU != to.GPU {
			continue
		}
		host := cmp.Or(a.Host, string(a.ID))
		if hosts[host] == nil {
			hosts[host] = &NodeCounts{}
		}
		upgraded := IsUpgraded(a.Stack, from, to)
		different := upgraded && a.Check != nil && a.Check.Verdict == proto.GPUDiffers
		checked := different || upgraded && a.Check != nil && a.Check.Verdict == proto.GPUGood
		hosts[host].add(upgraded, checked, different)
		nodes.GPUs.add(upgraded, checked, different)
		if different {
			nodes.DifferentGPUs = append(nodes.DifferentGPUs, DifferentGPU{a.ID, a.Host, a.Check.Why})
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	for _, gpus := range hosts {
		nodes.add(gpus.Upgraded == gpus.Total, gpus.Checked == gpus.Total, gpus.Different > 0)
	}
	slices.SortFunc(nodes.DifferentGPUs, func(a, b DifferentGPU) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.ID, b.ID)) })
	return nodes
}

func (c *NodeCounts) add(upgraded, checked, different bool) {
	c.Total++
	if upgraded {
		c.Upgraded++
	}
	if checked {
		c.Checked++
	}
	if different {
		c.Different++
	}
}

// describe returns the report's lines on nodes. n may be nil.
func (n *Nodes) describe(gpu string) []string {
	if n == nil {
		return nil
	}
	gpus := n.GPUs
	progress := fmt.Sprintf("%d of %s upgraded", gpus.Upgraded, lists.Counted(gpus.Total, ShortGPU(gpu)+" GPU"))
	if gpus.Total > n.Total {
		progress += fmt.Sprintf(" (%d of %s in full)", n.Upgraded, lists.Counted(n.Total, "node"))
	}
	lines := []string{progress + "."}
	if gpus.Checked > 0 {
		lines[0] += fmt.Sprintf(" %d tested since, %d found different.", gpus.Checked, gpus.Different)
	}
	for _, gpu := range n.DifferentGPUs {
		lines = append(lines, fmt.Sprintf("%s (agent %s) differs: %s", cmp.Or(gpu.Host, "A GPU"), gpu.ID, gpu.Why))
	}
	if n.GPUs.Checked < n.GPUs.Upgraded {
		lines = append(lines, "fleetctl agents check --all tests the upgraded GPUs, or says why it cannot.")
	}
	return lines
}

// describeStep returns the step of the conclusion that names the different nodes.
func (n *Nodes) describeStep() string {
	names := lists.Map(n.DifferentGPUs, func(gpu DifferentGPU) string { return cmp.Or(gpu.Host, string(gpu.ID)) })
	if len(names) == 1 {
		return "look at " + names[0] + ", where a GPU differs from the others"
	}
	return fmt.Sprintf("look at %s, where %d GPUs differ from the others", listNames(slices.Compact(slices.Clone(names))), len(names))
}
