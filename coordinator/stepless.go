package coordinator

import (
	"context"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// outdateStepless puts the results of users' jobs out of date if their recordings do not show which sizes the jobs have
// reached. Their answers are not trusted either way, but from now on --remeasure and rollout policies measure them
// again. That would be in vain while an agent of their GPU model and driver finds no steps, and a policy
// would measure without end.
func (t *jobTerm) outdateStepless(ctx context.Context, agents map[proto.Pool][]proto.AgentInfo) error {
	view := t.registry.View()
	isOlder := func(a proto.AgentInfo) bool { return !a.FindsSteps }
	canMeasure := map[proto.Pool]bool{}
	for pool, online := range agents {
		canMeasure[pool] = !slices.ContainsFunc(online, isOlder)
	}
	maps.DeleteFunc(t.stepless, func(key registry.Key, _ bool) bool {
		r := t.records.Get(key)
		return r.FindRecordingWithoutSteps().Index < view.Inventory.Increases.NewestOf(key.Origin, &r.Cell).Index
	})
	var due []registry.Key
	for key := range t.stepless {
		if canMeasure[poolOfRecord(t.records.Get(key))] {
			due = append(due, key)
		}
	}
	if len(due) == 0 {
		return nil
	}
	slices.SortFunc(due, registry.Key.Compare)
	var increases registry.Increases
	for _, key := range due {
		cell := t.records.Get(key).Cell
		increases = increases.With(registry.Increase{
			Origin: key.Origin, GPU: cell.GPU, Driver: cell.Driver, Workload: cell.Workload.Name,
			Index: view.AppliedIndex + 1, ForSteps: true,
		})
	}
	t.log.Warn("results of an earlier release are out of date until they are measured again", "jobs", len(increases))
	return t.updateInventory(ctx, registry.UpdateInventory{Increases: increases})
}
