package rollout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// byJobVersion returns a stack once for each state of an order's jobs that its agents have. Agents whose copy waits
// for a spot check have none yet, and neither have those that are still to say which copy they have.
func (n newStack) byJobVersion(v registry.View, order *registry.Sweep) []newStack {
	jobs := v.JobsOf(order)
	var variants []newStack
	waits := false
	for _, a := range n.agents {
		has := findInstalled(v, a, jobs)
		waits = waits || has.isUndecided
		isNew := !slices.ContainsFunc(variants, func(o newStack) bool {
			return slices.EqualFunc(o.jobs.versions, has.versions, proto.Workload.Equal)
		})
		tells := a.WatchesJobs && !has.isAbsent && !has.isUndecided
		if tells && isNew {
			variants = append(variants, n.withJobs(a, has))
		}
	}
	if len(variants) > 0 || waits {
		return variants
	}
	n.jobs = installedJobs{}
	if len(n.agents) > 0 {
		n.jobs = findInstalled(v, n.agents[0], jobs)
	}
	return []newStack{n}
}

// installedJobs is what one agent would run in the place of an order's jobs.
type installedJobs struct {
	entry    *registry.AgentJobs
	versions jobchange.Versions
	// stuck are the changed jobs whose spot checks fail. They do not hold up the others.
	stuck                 jobchange.Versions
	isAbsent, isUndecided bool
}

func findInstalled(v registry.View, a proto.AgentInfo, jobs []proto.Workload) installedJobs {
	found := installedJobs{entry: jobchange.EntryOf(v, a)}
	for _, w := range jobs {
		has := v.Jobs.On(found.entry, a.Origin, w)
		switch {
		case has.Status == registry.JobAbsent:
			found.isAbsent = true
		case has.Status == registry.JobChanged && jobchange.CannotCheck(v, a.Origin, has):
			found.stuck = append(found.stuck, w)
		case has.Status == registry.JobChanged, !jobchange.HasAnswered(v, a, has.Workload):
			found.isUndecided = true
		default:
			found.versions = append(found.versions, has.Workload)
		}
	}
	if len(found.stuck) == len(jobs) {
		found.isUndecided = true
	}
	return found
}

// fill returns the cells of one stack for the agent's versions of their jobs.
func (j installedJobs) fill(v registry.View, origin proto.Origin, cells []proto.Cell) (filled []proto.Cell) {
	for _, ofJob := range jobchange.GroupByJob(cells) {
		job := ofJob[0].Workload
		if !j.stuck.Has(job) {
			version := v.Jobs.On(j.entry, origin, job).Workload.JobVersion()
			filled = append(filled, jobchange.WithVersion(ofJob, version)...)
		}
	}
	return filled
}

// withJobs returns the stack as one of its agents has the jobs. Peers with another command line are left
// out if they leave this one's tasks to others, which agents before 0.8.0 do not.
func (n newStack) withJobs(a proto.AgentInfo, has installedJobs) newStack {
	n.agent = a.ID
	n.jobs = has
	name := has.versions[0].Name
	n.peers = maps.Clone(n.peers)
	maps.DeleteFunc(n.peers, func(_ string, peer proto.AgentInfo) bool {
		text := peer.Commands[name]
		return peer.WatchesJobs && text != "" && text != a.Commands[name]
	})
	return n
}

// variantsOf returns these stacks with each state of an order's jobs.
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
