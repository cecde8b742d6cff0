package rollout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// byJobVersion returns a stack once for each version of an order's job that its agents have. Agents whose copy waits
// for a spot check have none yet, and neither have those that are still to say which copy they have.
func (n newStack) byJobVersion(v registry.View, order *registry.Sweep) []newStack {
	w := WorkloadOf(v, order)
	var variants []newStack
	waits := false
	for _, a := range n.agents {
		has := jobchange.Installed(v, a, w)
		isUndecided := has.Status == registry.JobChanged || !jobchange.HasAnswered(v, a, has.Workload)
		waits = waits || isUndecided
		isNew := !slices.ContainsFunc(variants, func(o newStack) bool { return o.job.Equal(has.Workload) })
		tells := a.WatchesJobs && has.Status != registry.JobAbsent && !isUndecided
		if tells && isNew {
			variants = append(variants, n.withJob(a, has.Workload))
		}
	}
	if len(variants) > 0 || waits {
		return variants
	}
	n.job = v.Jobs.On(nil, order.Origin, w).Workload
	if len(n.agents) > 0 {
		n.job = jobchange.Installed(v, n.agents[0], w).Workload
	}
	return []newStack{n}
}

// withJob returns the stack as an agent with one version of a job has it. Peers with another command line are left
// out if they leave this one's tasks to others, which agents before 0.8.0 do not.
func (n newStack) withJob(a proto.AgentInfo, w proto.Workload) newStack {
	n.agent = a.ID
	n.job = w
	n.peers = maps.Clone(n.peers)
	maps.DeleteFunc(n.peers, func(_ string, peer proto.AgentInfo) bool {
		text := peer.Commands[w.Name]
		return peer.WatchesJobs && text != "" && text != a.Commands[w.Name]
	})
	return n
}

// variantsOf returns these stacks with each version of an order's job.
func variantsOf(v registry.View, order *registry.Sweep, stacks []newStack) (variants []newStack) {
	for _, n := range stacks {
		variants = append(variants, n.byJobVersion(v, order)...)
	}
	return variants
}

// newSweepID returns a sweep's SweepID, or the first of id-2, id-3 and so on that is not that of a sweep which lost
// cells to a change of its job. The job may have come back.
func newSweepID(v registry.View, add registry.AddSweep) proto.MatrixID {
	id := SweepID(add.Origin, &matrix.Expansion{Name: add.Name, Search: add.Search, Cells: add.Cells})
	free := id
	for n := 2; v.Sweeps[free] != nil && WasAbandoned(v, v.Sweeps[free]); n++ {
		free = proto.MatrixID(fmt.Sprintf("%s-%d", id, n))
	}
	return free
}

// sumRevisions returns a number that changes when an agent has compared its files with a newer list of a job's copies.
func sumRevisions(agents []proto.AgentInfo) (sum uint64) {
	for _, a := range agents {
		for _, state := range a.Jobs {
			sum += state.Revision
		}
	}
	return sum
}

func agentsOf(stacks []newStack) (agents []proto.AgentInfo) {
	for _, n := range stacks {
		agents = append(agents, n.agents...)
	}
	return agents
}
