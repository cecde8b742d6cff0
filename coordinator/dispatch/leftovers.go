package dispatch

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxLeftovers is how many names a task carries for one command.
const maxLeftovers = 64

// leftovers has the cells of each workload whose runs were changed by the job's own output. Tasks name those files,
// since an agent that finds them in place cannot tell them from the job's inputs.
type leftovers map[workloadKey]map[registry.Key]*registry.Record

type workloadKey struct {
	origin proto.Origin
	name   string
}

func workloadKeyOf(r *registry.Record) workloadKey {
	return workloadKey{r.Key.Origin, r.Cell.Workload.Name}
}

// note takes a change of a record. Either may be nil.
func (l leftovers) note(before, after *registry.Record) {
	if before != nil {
		delete(l[workloadKeyOf(before)], before.Key)
	}
	if after == nil || len(after.Habits().Leftovers) == 0 {
		return
	}
	key := workloadKeyOf(after)
	if l[key] == nil {
		l[key] = map[registry.Key]*registry.Record{}
	}
	l[key][after.Key] = after
}

// addTo returns a copy of some tasks with their Leftovers.
func (l leftovers) addTo(tasks ...proto.Task) []proto.Task {
	tasks = slices.Clone(tasks)
	found := map[workloadKey]map[string][]string{}
	for i, task := range tasks {
		key := workloadKey{task.Origin, task.Cell.Workload.Name}
		if len(l[key]) > 0 && found[key] == nil {
			found[key] = listByCommand(l[key])
		}
		tasks[i].Leftovers = found[key]
	}
	return tasks
}

func listByCommand(records map[registry.Key]*registry.Record) map[string][]string {
	byCommand := map[string][]string{}
	for _, r := range records {
		command, _ := r.Cell.Workload.Command()
		byCommand[command] = append(byCommand[command], r.Habits().Leftovers...)
	}
	for command, names := range byCommand {
		slices.Sort(names)
		names = slices.Compact(names)
		byCommand[command] = names[:min(len(names), maxLeftovers)]
	}
	return byCommand
}
