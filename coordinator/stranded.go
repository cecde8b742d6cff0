package coordinator

import (
	"context"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Cells stop waiting for a driver or a torch once every GPU that had it has another, or was forgotten. They are then
// stranded, and run if such a GPU is back. An offline GPU still has its driver, and one that no GPU has ever had may be
// yet to come, so cells go on waiting for those.

// presentStacks says what the fleet's GPUs can run, online or not.
type presentStacks struct {
	view   registry.View
	stacks map[proto.Pool][]proto.Stack
	// hadGPU has the models and drivers that some GPU is known to have had.
	hadGPU map[proto.Pool]bool
}

// notePresentStacks lists those of now, and remembers which drivers there have been.
func (t *jobTerm) notePresentStacks(online []proto.AgentInfo) presentStacks {
	p := presentStacks{view: t.registry.View(), stacks: map[proto.Pool][]proto.Stack{}, hadGPU: t.hadGPU}
	add := func(origin proto.Origin, s proto.Stack) {
		p.stacks[s.Pool(origin)] = lists.AddNew(p.stacks[s.Pool(origin)], s)
		t.hadGPU[s.Pool(origin)] = true
	}
	for _, gpu := range p.view.Inventory.GPUs {
		add(gpu.Origin, gpu.Stack)
		t.hadGPU[gpu.From.Pool(gpu.Origin)] = true
	}
	for _, a := range online {
		add(a.Origin, a.Stack)
	}
	// Runs may be all that is left of a GPU that was forgotten. But they may also come before its agent's announcement.
	for pool, at := range t.lastRuns {
		t.hadGPU[pool] = t.hadGPU[pool] || t.now().Sub(at) >= abandonAfter
	}
	return p
}

func poolOfRecord(r *registry.Record) proto.Pool {
	return proto.PoolOf(r.Key.Origin, r.Cell.GPU, r.Cell.Driver)
}

// stackNeed is what a cell asks of a GPU. Most cells name no torch and no CUDA.
type stackNeed struct {
	origin                   proto.Origin
	gpu, driver, torch, cuda string
}

func needOf(r *registry.Record) stackNeed {
	return stackNeed{r.Key.Origin, r.Cell.GPU, r.Cell.Driver, r.Cell.Torch, r.Cell.CUDA}
}

func (n stackNeed) pool() proto.Pool { return proto.PoolOf(n.origin, n.gpu, n.driver) }

// cellsByNeed saves an audit from reading the cells that have nothing to do with a change.
type cellsByNeed map[stackNeed]map[registry.Key]bool

func (all cellsByNeed) add(r *registry.Record) {
	need := needOf(r)
	if all[need] == nil {
		all[need] = map[registry.Key]bool{}
	}
	all[need][r.Key] = true
}

func (all cellsByNeed) remove(r *registry.Record) {
	need := needOf(r)
	delete(all[need], r.Key)
	if len(all[need]) == 0 {
		delete(all, need)
	}
}

func (p presentStacks) canRun(n stackNeed) bool {
	cell := proto.Cell{GPU: n.gpu, Driver: n.driver, Torch: n.torch, CUDA: n.cuda}
	return slices.ContainsFunc(p.stacks[n.pool()], cell.RunsOn)
}

// findGone names the driver or torch that some cells wait for in vain, or returns "".
func (p presentStacks) findGone(n stackNeed) string {
	switch {
	case p.canRun(n):
		return ""
	case len(p.stacks[n.pool()]) > 0:
		return "torch " + n.torch + " with driver " + n.driver
	case p.hadGPU[n.pool()]:
		return "driver " + n.driver
	}
	return ""
}

// listOrphansOfStacks returns the unfinished cells whose driver or torch is gone.
func (t *jobTerm) listOrphansOfStacks(present presentStacks) (orphans []registry.Abandon) {
	for need, keys := range t.waiting {
		if gone := present.findGone(need); gone != "" {
			for key := range keys {
				orphans = append(orphans, registry.Abandon{Key: key, Gone: gone})
			}
		}
	}
	slices.SortFunc(orphans, func(a, b registry.Abandon) int { return a.Key.Compare(b.Key) })
	return orphans
}

// resumeStranded puts the cells back to work that a GPU can run again, unless all their sweeps were cancelled.
func (t *jobTerm) resumeStranded(ctx context.Context, present presentStacks) error {
	var back []registry.Key
	for need, keys := range t.stranded {
		if present.canRun(need) {
			back = slices.AppendSeq(back, maps.Keys(keys))
		}
	}
	back = lists.Keep(back, func(key registry.Key) bool { return !present.view.IsAbandoned(t.records.Get(key)) })
	if len(back) == 0 {
		return nil
	}
	slices.SortFunc(back, registry.Key.Compare)
	back = back[:min(len(back), maxRetracted)]
	t.log.Info("cells run after all, since their driver or torch is back", "cells", len(back))
	_, err := t.updateJobs(ctx, registry.UpdateJobs{Resume: back})
	return err
}

// cancelStrandedRepeats ends the sweeps that only wait to record cells again on GPUs that are gone. Those cells have
// their results, so nothing is left to resume.
func (t *jobTerm) cancelStrandedRepeats(ctx context.Context, present presentStacks) error {
	view := present.view
	for _, id := range slices.Sorted(maps.Keys(view.Sweeps)) {
		sweep := view.Sweeps[id]
		if trigger := rollout.Trigger(sweep); trigger == nil || trigger.Repeats == 0 || sweep.Cancelled {
			continue
		}
		recordOf := func(cell proto.CellID) *registry.Record { return view.RecordOf(sweep, cell) }
		records := lists.Map(sweep.Cells, recordOf)
		waiting := lists.Keep(records, func(r *registry.Record) bool { return sweep.Missing(r) > 0 })
		mayRun := func(r *registry.Record) bool { return present.findGone(needOf(r)) == "" }
		if len(waiting) == 0 || slices.ContainsFunc(waiting, mayRun) {
			continue
		}
		if _, err := t.Cancel(ctx, id); err != nil {
			return err
		}
	}
	return nil
}
