package catchup

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// hosts are the GPUs on which a job would run alike: they have one stack, and one copy of the job.
type hosts struct {
	// stack has the GPU model, the driver, torch and CUDA.
	stack proto.Stack
	registry.InstalledJob
	agents []proto.AgentInfo
	// rank tells apart the versions of the job that one GPU model and driver has, from 0.
	rank int
}

// pool is a GPU model with a driver.
type pool struct{ gpu, driver string }

func poolOf(s proto.Stack) pool { return pool{s.GPU, s.Driver} }

func trimStack(s proto.Stack) proto.Stack {
	return proto.Stack{GPU: s.GPU, Driver: s.Driver, Torch: s.Torch, CUDA: s.CUDA}
}

// takesCells reports whether an agent would get to new cells by itself. One that waits for its GPU to be idle does.
func takesCells(a proto.AgentInfo) bool {
	isAway := a.State == proto.AgentOffline || a.State == proto.AgentDraining
	return !isAway && a.State != proto.AgentQuarantined
}

func (h *hosts) takeCells() bool { return slices.ContainsFunc(h.agents, takesCells) }

// canEnforce is true unless each agent has said that it cannot enforce a kind of quota.
func (h *hosts) canEnforce(kind proto.QuotaKind) bool {
	return slices.ContainsFunc(h.agents, func(a proto.AgentInfo) bool {
		return len(a.QuotaKinds) == 0 || slices.Contains(a.QuotaKinds, kind)
	})
}

// version tells the job's versions apart, command line included.
type version struct {
	id   proto.JobID
	name string
}

func versionOf(w proto.Workload) version { return version{w.JobID(""), w.JobVersion()} }

// listHosts returns the GPUs whose agents can run a job, of which w is any version. It is sorted by GPU model.
func (j *judge) listHosts(origin proto.Origin, w proto.Workload) []*hosts {
	id := w.WithoutVersion().JobID(origin)
	if list, isKnown := j.hosts[id]; isKnown {
		return list
	}
	type key struct {
		stack proto.Stack
		version
		status registry.JobStatus
		copy   proto.CopyID
	}
	var list []*hosts
	byKey := map[key]*hosts{}
	for _, a := range j.Agents {
		has, canRun := j.findInstalled(a, origin, w)
		if !canRun {
			continue
		}
		k := key{trimStack(a.Stack), versionOf(has.Workload), has.Status, has.State.Copy}
		if byKey[k] == nil {
			byKey[k] = &hosts{stack: k.stack, InstalledJob: has}
			list = append(list, byKey[k])
		}
		byKey[k].agents = append(byKey[k].agents, a)
	}
	slices.SortStableFunc(list, func(a, b *hosts) int {
		return cmp.Or(cmp.Compare(a.stack.GPU, b.stack.GPU), lists.CompareNatural(a.stack.Driver, b.stack.Driver))
	})
	rankVersions(list)
	j.hosts[id] = list
	return list
}

// listWithoutJob takes all hosts of a job on one GPU model, and returns that model's agents under any other driver.
func (j *judge) listWithoutJob(origin proto.Origin, onModel []*hosts) []proto.AgentInfo {
	return lists.Keep(j.Agents, func(a proto.AgentInfo) bool {
		hasDriver := func(h *hosts) bool { return h.stack.Driver == a.Stack.Driver }
		isOfModel := a.Origin == origin && a.Stack.GPU == onModel[0].stack.GPU
		return isOfModel && a.Stack.Driver != "" && !slices.ContainsFunc(onModel, hasDriver)
	})
}

func rankVersions(list []*hosts) {
	versions := map[pool][]version{}
	for _, h := range list {
		on := poolOf(h.stack)
		versions[on] = lists.AddNew(versions[on], versionOf(h.Workload))
		h.rank = slices.Index(versions[on], versionOf(h.Workload))
	}
}

// findInstalled returns what an agent would run for a job. It is false if a submission would leave that agent out.
func (j *judge) findInstalled(
	a proto.AgentInfo, origin proto.Origin, w proto.Workload,
) (has registry.InstalledJob, canRun bool) {
	if a.Origin != origin || a.Stack.GPU == "" || a.Stack.Driver == "" {
		return has, false
	}
	entry := j.entryOf(a)
	has = j.View.Jobs.On(entry, origin, w)
	if _, isCommand := w.Command(); isCommand && (entry == nil || has.Workload.CheckCommandParams() != nil) {
		return has, false
	}
	return has, has.Status != registry.JobAbsent
}

// entryOf returns the jobs that an agent has, by its announcement if it is online. It may be nil.
func (j *judge) entryOf(a proto.AgentInfo) *registry.AgentJobs {
	entry, isKnown := j.entries[a.ID]
	if isKnown {
		return entry
	}
	entry = j.View.Jobs.Agents[a.ID]
	if a.State != proto.AgentOffline && a.State != proto.AgentUnknown {
		entry = jobchange.EntryOf(j.View, a)
	}
	j.entries[a.ID] = entry
	return entry
}

// SetupsOn returns those of the GPUs with one model and driver, whatever jobs they have.
func SetupsOn(view registry.View, origin proto.Origin, on proto.Stack) (setups registry.Setups) {
	var gpus []*registry.GPU
	for _, gpu := range view.Inventory.GPUs {
		if gpu.Origin == origin && poolOf(gpu.Stack) == poolOf(on) {
			gpus = append(gpus, gpu)
		}
	}
	slices.SortFunc(gpus, func(a, b *registry.GPU) int { return cmp.Compare(a.ID, b.ID) })
	for _, gpu := range gpus {
		setups = setups.With(setupOf(gpu.Stack, gpu))
	}
	return setups
}

// setupOf takes the baseline from the inventory's entry for a GPU, which may be nil or be older than the stack.
func setupOf(stack proto.Stack, gpu *registry.GPU) registry.Setup {
	setup := registry.Setup{GPU: stack.GPU, Driver: stack.Driver, Torch: stack.Torch, CUDA: stack.CUDA}
	if gpu != nil && gpu.Stack == stack && !gpu.Inherited {
		setup.Context = gpu.Baseline.Context
		setup.Usable = gpu.Baseline.Usable
	}
	return setup
}
