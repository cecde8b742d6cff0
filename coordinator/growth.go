package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/growth"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// growthWatch compares results with the earlier runs of their jobs. The intake and the leader's loop share it.
type growthWatch struct {
	mu       sync.Mutex // guards detector
	detector growth.Detector
}

// checkGrowth returns the increases that a result calls for. The detector must get its views in order, so each is read
// under its lock.
func (c *Coordinator) checkGrowth(result proto.Result) registry.Increases {
	c.growth.mu.Lock()
	defer c.growth.mu.Unlock()
	return c.growth.detector.Check(c.registry.View(), result)
}

// putAnchorsFirst returns the runs to issue now.
func (c *Coordinator) putAnchorsFirst(planned []registry.IssueRequest) []registry.IssueRequest {
	if len(planned) == 0 {
		return nil
	}
	c.growth.mu.Lock()
	defer c.growth.mu.Unlock()
	return c.growth.detector.PutAnchorsFirst(c.registry.View(), planned, plan.TimeoutSeconds)
}

// closeUnwantedAnchors ends the anchors' runs that no cell waits for any more, because its sweep was cancelled or its
// GPUs are gone. Without an agent, they would lie in the queue for ever.
func (t *jobTerm) closeUnwantedAnchors(ctx context.Context) error {
	view := t.registry.View()
	for _, key := range slices.SortedFunc(maps.Keys(t.repeating), registry.Key.Compare) {
		r := t.records.Get(key)
		if t.isAwaited(view, r) {
			continue
		}
		task := r.Open[0].Task
		result := proto.Result{
			Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, Kind: task.Kind,
			CellID: task.CellID, Origin: task.Origin,
			Outcome: proto.OutcomeWrongStack, // answers ignore such a run
			Why:     "the run was withdrawn, since no cell waits for it any more",
		}
		withdraw := registry.Command{TakeResult: &registry.TakeResult{Result: result}}
		if _, err := t.registry.Propose(ctx, withdraw); err != nil {
			return fmt.Errorf("withdraw task %s: %w", task.ID, err)
		}
	}
	return nil
}

// isAwaited reports whether a finished cell's job has cells for the same GPUs that are unfinished, or that a sweep
// repeats.
func (t *jobTerm) isAwaited(view registry.View, r *registry.Record) bool {
	for key := range t.waiting[needOf(r)] {
		if t.records.Get(key).Cell.Workload.Equal(r.Cell.Workload) {
			return true
		}
	}
	for _, sweep := range view.Sweeps {
		if trigger := rollout.Trigger(sweep); trigger == nil || trigger.Repeats == 0 {
			continue
		}
		for _, cell := range sweep.Cells {
			other := view.RecordOf(sweep, cell)
			if sweep.Missing(other) > 0 && needOf(other) == needOf(r) && other.Cell.Workload.Equal(r.Cell.Workload) {
				return true
			}
		}
	}
	return false
}

// noteGrowth puts a job's results out of date if a new one contradicts them. It must come before that is stored, so
// that no answer is trusted in between.
func (c *Coordinator) noteGrowth(ctx context.Context, result proto.Result) error {
	found := c.checkGrowth(result)
	if len(found) == 0 || inventory.Judge(c.registry.View()).Misleads(result.Agent) {
		return nil
	}
	return c.storeIncreases(ctx, found)
}

// noteMissedGrowth searches the runs that older releases have stored, once.
func (t *gpuTerm) noteMissedGrowth(ctx context.Context) error {
	view := t.registry.View()
	if view.Inventory.RunsCompared {
		return nil
	}
	if err := t.storeIncreases(ctx, growth.FindMissed(view)); err != nil {
		return err
	}
	return t.updateInventory(ctx, registry.UpdateInventory{RunsCompared: true})
}

// storeIncreases stores by how much jobs have come to need more than their results say.
func (c *Coordinator) storeIncreases(ctx context.Context, found registry.Increases) error {
	view := c.registry.View()
	if len(found) == 0 {
		return nil
	}
	if err := c.updateInventory(ctx, registry.UpdateInventory{Increases: found}); err != nil {
		return err
	}
	if len(c.registry.View().Inventory.Increases) > len(view.Inventory.Increases) {
		c.log.Warn("a job needs more memory than its earlier results say, so those are out of date until they are "+
			"measured again", "workload", found[0].Workload, "task", found[0].Run.Task)
	}
	return nil
}

// discardChecks deletes check runs that say nothing about today's answers. The next plan orders new ones.
func (c *Coordinator) discardChecks(ctx context.Context, keys []registry.Key) error {
	if len(keys) == 0 {
		return nil
	}
	keys = keys[:min(len(keys), maxRetracted)]
	_, err := c.request(ctx, registry.Command{Retract: &registry.Retract{Checks: keys}})
	return err
}
