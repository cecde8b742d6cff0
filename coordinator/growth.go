package coordinator

import (
	"context"
	"sync"

	"github.com/oomfleet/oomfleet/internal/fleet/growth"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// growthWatch compares results with the earlier runs of their jobs. The intake of a new term may begin before that of
// the last one has ended, so it has a lock.
type growthWatch struct {
	mu       sync.Mutex // guards detector
	detector growth.Detector
}

func (w *growthWatch) check(v registry.View, result proto.Result) registry.Increases {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.detector.Check(v, result)
}

// noteGrowth puts a job's results out of date if a new one contradicts them. It must come before that is stored, so
// that no answer is trusted in between.
func (c *Coordinator) noteGrowth(ctx context.Context, result proto.Result) error {
	view := c.registry.View()
	found := c.growth.check(view, result)
	if len(found) == 0 || inventory.Judge(view).Misleads(result.Agent) {
		return nil
	}
	return c.storeIncreases(ctx, found)
}

// noteMissedGrowth searches the runs that older releases have stored, once in a term and until all coordinators are
// upgraded.
func (t *gpuTerm) noteMissedGrowth(ctx context.Context) error {
	view := t.registry.View()
	isUpgraded := registry.AllApplyVersion11(view.Members)
	if view.Inventory.RunsCompared || (t.hasSearchedRuns && !isUpgraded) {
		return nil
	}
	if err := t.storeIncreases(ctx, growth.FindMissed(view)); err != nil {
		return err
	}
	t.hasSearchedRuns = true
	if !isUpgraded {
		return nil
	}
	return t.updateInventory(ctx, registry.UpdateInventory{RunsCompared: true})
}

// storeIncreases stores by how much jobs have come to need more than their results say. While a coordinator is older
// than 0.6.0 there is no inventory, and it does nothing.
func (c *Coordinator) storeIncreases(ctx context.Context, found registry.Increases) error {
	view := c.registry.View()
	if len(found) == 0 || !hasInventory(view) {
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
	if len(keys) == 0 || !registry.AllApplyVersion11(c.registry.View().Members) {
		return nil
	}
	keys = keys[:min(len(keys), maxRetracted)]
	_, err := c.request(ctx, registry.Command{Retract: &registry.Retract{Checks: keys}})
	return err
}
