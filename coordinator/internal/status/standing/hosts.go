package standing

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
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

func (h *hosts) takeCells() bool { return slices.ContainsFunc(h.agents, jobchange.TakesCells) }

// canEnforce is true unless each agent has said that it cannot enforce a kind of quota.
func (h *hosts) canEnforce(kind proto.QuotaKind) bool {
	return slices.ContainsFunc(h.agents, func(a proto.AgentInfo) bool { return jobchange.CanEnforce(a, kind) })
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
	return jobchange.FindInstalled(j.View, j.entryOf(a), origin, w)
}

// entryOf returns the jobs that an agent has. It may be nil.
func (j *judge) entryOf(a proto.AgentInfo) *registry.AgentJobs {
	entry, isKnown := j.entries[a.ID]
	if !isKnown {
		entry = jobchange.CurrentEntry(j.View, a)
		j.entries[a.ID] = entry
	}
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
