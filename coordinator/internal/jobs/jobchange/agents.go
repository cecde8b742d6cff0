package jobchange

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// EntryOf returns what an online agent would run, with what the registry remembers of it. It returns nil for an
// agent that has nothing to say, such as a simulated one.
func EntryOf(v registry.View, a proto.AgentInfo) *registry.AgentJobs {
	stored := v.Jobs.Agents[a.ID]
	if stored == nil && !a.WatchesJobs && len(a.Commands) == 0 {
		return nil
	}
	old := cmp.Or(stored, &registry.AgentJobs{})
	entry := &registry.AgentJobs{ID: a.ID, Updated: old.Updated}
	for name, text := range a.Commands {
		set(&entry.Commands, name, text)
		earlier := old.EarlierCommands[name]
		if was := old.Commands[name]; was != "" && was != text {
			earlier = was
		}
		if earlier != "" {
			set(&entry.EarlierCommands, name, earlier)
		}
	}
	if !a.WatchesJobs {
		return entry
	}
	// An agent that has just started keeps its states until it has looked, and so does a command that it had before.
	for id, state := range old.States {
		noteState(entry, old, v.Jobs.Known[id], state)
	}
	for id, state := range a.Jobs {
		if job := v.Jobs.Known[id]; job != nil && MayRun(a, job) {
			state.Revision = 0
			state.Changed = trimChanged(state.Changed)
			noteState(entry, old, job, state)
		}
	}
	if len(entry.States) == 0 {
		entry.States = nil // as it is when read from the raft log
	}
	return entry
}

func trimChanged(changed proto.Parts) proto.Parts {
	if len(changed) == 0 {
		return nil
	}
	return usableParts(changed, nil).First(proto.MaxChangedParts)
}

// noteState puts a job's state into an entry, with the last two copies and versions that the agent has had. The job
// may be nil.
func noteState(entry, old *registry.AgentJobs, job *registry.Job, state proto.JobState) {
	if job == nil {
		return
	}
	set(&entry.States, job.ID, state)
	versions := old.Versions[job.ID]
	copies := old.Copies[job.ID]
	if known := job.VersionedCopy(state.Copy); known != nil {
		versions = withNewest(versions, known.Version)
		copies = withNewest(copies, known.ID)
	}
	if len(versions) > 0 {
		set(&entry.Versions, job.ID, versions)
	}
	if len(copies) > 0 {
		set(&entry.Copies, job.ID, copies)
	}
}

// withNewest returns the last two different values, the newest first.
func withNewest[T comparable](last []T, newest T) []T {
	if len(last) > 0 && last[0] == newest {
		return last
	}
	return append([]T{newest}, last[:min(1, len(last))]...)
}

// set leaves a map nil until it has an entry, as it is when read from the raft log.
func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// MayRun reports whether an agent has a job's origin, and its command line if it has one.
func MayRun(a proto.AgentInfo, job *registry.Job) bool {
	text, isCommand := job.Workload.Command()
	return a.Origin == job.Origin && (!isCommand || a.Commands[job.Workload.Name] == text)
}

// Installed returns what an online agent would run in the place of a workload, by its announcement.
func Installed(v registry.View, a proto.AgentInfo, w proto.Workload) registry.InstalledJob {
	return v.Jobs.On(EntryOf(v, a), a.Origin, w)
}

// HasAnswered reports whether an agent has said all that it will about the present copies of a workload's job.
func HasAnswered(v registry.View, a proto.AgentInfo, w proto.Workload) bool {
	job := v.Jobs.Known[w.JobID(a.Origin)]
	if job == nil || !a.WatchesJobs || !MayRun(a, job) {
		return true
	}
	return a.Jobs[job.ID].Revision == job.Revision
}

// maxEntriesAtOnce keeps one update within a raft entry. The next audit takes the rest.
const maxEntriesAtOnce = 256

// Changes returns the entries that the registry lacks, and those of forgotten GPUs. online may include agents that
// have just signed off.
func Changes(v registry.View, online []proto.AgentInfo) registry.UpdateJobs {
	var update registry.UpdateJobs
	isOnline := make(map[proto.AgentID]bool, len(online))
	for _, a := range online {
		isOnline[a.ID] = true
		entry := EntryOf(v, a)
		if len(update.Agents) < maxEntriesAtOnce && !reflect.DeepEqual(entry, v.Jobs.Agents[a.ID]) {
			update.Agents = append(update.Agents, *entry)
		}
	}
	for id := range v.Jobs.Agents {
		if v.Inventory.GPUs[id] == nil && !isOnline[id] {
			update.ForgetAgents = append(update.ForgetAgents, id)
		}
	}
	slices.Sort(update.ForgetAgents)
	return update
}

// Orders returns the messages that bring the agents' lists of jobs up to date. Each job has one of its own, since it
// may be large.
func Orders(v registry.View, online []proto.AgentInfo) map[proto.Pool][]proto.Control {
	due := map[proto.Pool]map[proto.JobID]bool{}
	for _, a := range online {
		if !a.WatchesJobs {
			continue
		}
		pool := a.Stack.Pool(a.Origin)
		ids := due[pool]
		for _, id := range findOutdated(v, a) {
			set(&ids, id, true)
		}
		due[pool] = ids
	}
	orders := map[proto.Pool][]proto.Control{}
	for pool, ids := range due {
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			order := proto.Control{ForgetJobs: []proto.JobID{id}}
			if job := v.Jobs.Known[id]; job != nil {
				order = proto.Control{Jobs: []proto.JobWatch{WatchOf(v, job, pool)}}
			}
			orders[pool] = append(orders[pool], order)
		}
	}
	return orders
}

// findOutdated returns the jobs that an agent should watch and does not know as they are, or watches in vain.
func findOutdated(v registry.View, a proto.AgentInfo) (ids []proto.JobID) {
	for id, job := range v.Jobs.Known {
		if MayRun(a, job) && a.Jobs[id].Revision != job.Revision {
			ids = append(ids, id)
		}
	}
	for id := range a.Jobs {
		if v.Jobs.Known[id] == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// FindSuccessor says what has become of a version of a job on some agents, if none of them would run it any more.
// It returns "" if one may, and if none has the job at all.
func FindSuccessor(v registry.View, w proto.Workload, agents []proto.AgentInfo) (changed string) {
	for _, a := range agents {
		has := Installed(v, a, w)
		isSameJob := has.Workload.JobID(a.Origin) == w.JobID(a.Origin)
		switch {
		case has.Status == registry.JobAbsent:
		case has.Status == registry.JobUnreported && isSameJob:
			return ""
		case has.Status == registry.JobKnown && has.Workload.Equal(w):
			return ""
		case changed == "":
			changed = v.Jobs.DescribeChange(a.Origin, w, has)
		}
	}
	return changed
}
