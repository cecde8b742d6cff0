package facts

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Installed is the version of a job that one GPU's agent has.
type Installed struct {
	Agent  proto.AgentID
	Driver string
	// Version is the one that it runs, that it was changed from, or that it most likely runs if it does not say.
	Version proto.Workload
	// Earlier is the one that it ran before, or nil.
	Earlier *proto.Workload
}

// ListInstalled returns what the agents of a GPU model with some drivers would run in the place of any version of a
// job, sorted by their ids. It leaves out those that lack the job.
func (r Reader) ListInstalled(origin proto.Origin, model string, drivers []string, w proto.Workload) (all []Installed) {
	for id, gpu := range r.View.Inventory.GPUs {
		if !isAmong(gpu, origin, model, drivers) {
			continue
		}
		has := r.View.JobOn(id, w)
		if has.Status == registry.JobAbsent {
			continue
		}
		installed := Installed{Agent: id, Driver: gpu.Stack.Driver, Version: has.Workload}
		if earlier, hadAnother := r.View.EarlierJobOn(id, w); hadAnother {
			installed.Earlier = &earlier
		}
		all = append(all, installed)
	}
	slices.SortFunc(all, func(a, b Installed) int { return cmp.Compare(a.Agent, b.Agent) })
	return all
}

// FindVersionOn returns the version of a job that an agent would run. It is false if it does not have the job.
func (r Reader) FindVersionOn(a proto.AgentInfo, w proto.Workload) (_ proto.Workload, hasJob bool) {
	has, hasJob := jobchange.FindInstalled(r.View, jobchange.CurrentEntry(r.View, a), a.Origin, w)
	return has.Workload, hasJob
}

// ListOriginsOfModel returns those of the fleet's GPUs that report exactly some name, in no order.
func (r Reader) ListOriginsOfModel(name string) (origins []proto.Origin) {
	for _, gpu := range r.View.Inventory.GPUs {
		if gpu.Stack.GPU == name {
			origins = lists.AddNew(origins, gpu.Origin)
		}
	}
	return origins
}

// ListModels returns the names that the fleet's GPUs of one origin report, sorted.
func (r Reader) ListModels(origin proto.Origin) (models []string) {
	for _, gpu := range r.View.Inventory.GPUs {
		if gpu.Origin == origin {
			models = lists.AddNew(models, gpu.Stack.GPU)
		}
	}
	slices.Sort(models)
	return models
}

func isAmong(gpu *registry.GPU, origin proto.Origin, model string, drivers []string) bool {
	return gpu.Origin == origin && gpu.Stack.GPU == model && slices.Contains(drivers, gpu.Stack.Driver)
}

// VersionInUse is a version of a job, with the GPUs that it answers for.
type VersionInUse struct {
	Version proto.Workload
	GPUs    []Installed
}

// DescribeVersions says which hosts run which version of a job. It returns "" if all run the same.
func (r Reader) DescribeVersions(used []VersionInUse) string {
	gpuOf := func(installed Installed) *registry.GPU { return r.View.Inventory.GPUs[installed.Agent] }
	return jobchange.DescribeVersions(lists.Map(used, func(v VersionInUse) jobchange.VersionHosts {
		return jobchange.VersionHosts{Version: v.Version, GPUs: lists.Map(v.GPUs, gpuOf)}
	}))
}

// StoppedAgent is one that has watched a job's files, and is offline.
type StoppedAgent struct {
	// Host is the agent's id if the machine's name is not known.
	Host string
	Seen time.Time
}

// ListStopped returns those of a workload on a GPU model with some drivers, in no order.
func (r Reader) ListStopped(origin proto.Origin, model string, drivers []string, workload string) (all []StoppedAgent) {
	for id, agent := range r.View.Jobs.Agents {
		gpu := r.View.Inventory.GPUs[id]
		isStopped := gpu != nil && !gpu.Online
		if isStopped && isAmong(gpu, origin, model, drivers) && r.watches(agent, workload) {
			all = append(all, StoppedAgent{Host: cmp.Or(gpu.Host, string(id)), Seen: gpu.Seen})
		}
	}
	return all
}

// watches reports whether an agent has a workload, and has looked at its files.
func (r Reader) watches(agent *registry.AgentJobs, workload string) bool {
	for id, state := range agent.States {
		job := r.View.Jobs.Known[id]
		if job != nil && job.Workload.Name == workload && state.Copy != "" {
			return true
		}
	}
	return false
}

// WithoutGPUs returns the reader as if the registry knew no GPU and no increase.
func (r Reader) WithoutGPUs() Reader {
	r.View.Inventory = registry.Inventory{}
	return r
}
