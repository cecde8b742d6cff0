package inventory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Outdated is a sweep with results from before its GPUs or its job changed.
type Outdated struct {
	Sweep *registry.Sweep
	// Growth is the last increase that a run has shown since. It is zero if there is none.
	Growth registry.Increase
	// pools are the models and drivers on which it has such results.
	pools map[poolKey]bool
}

// FindOutdated returns the sweeps to measure again, the newest first. A cell counts for the newest sweep that has it.
// It leaves out the cells that are in work, and those that no GPU of the inventory could run.
func FindOutdated(v registry.View) (list []Outdated) {
	if len(v.Inventory.GPUs) == 0 {
		return nil
	}
	gpus := Describe(v)
	stacks := stacksOf(v)
	shown := v.Inventory.Increases.Keep(registry.Increase.HasRun)
	found := map[*registry.Sweep]*Outdated{}
	for _, r := range v.Records.All() {
		pool := poolOfRecord(r)
		isFinishedCell := r.Settled != nil && len(r.Sweeps) > 0
		if !isFinishedCell || !slices.ContainsFunc(stacks[pool], r.Cell.RunsOn) || !gpus.isOutdated(r) {
			continue
		}
		sweep := findNewestSweep(v, r)
		if found[sweep] == nil {
			found[sweep] = &Outdated{Sweep: sweep, pools: map[poolKey]bool{}}
		}
		o := found[sweep]
		o.pools[pool] = true
		if last := shown.NewestOf(r.Key.Origin, &r.Cell); shown.Outdate(r) && last.Index > o.Growth.Index {
			o.Growth = last
		}
	}
	newestFirst := func(a, b *registry.Sweep) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(a.ID, b.ID))
	}
	for _, sweep := range slices.SortedFunc(maps.Keys(found), newestFirst) {
		list = append(list, *found[sweep])
	}
	return list
}

func (p Pools) isOutdated(r *registry.Record) bool {
	if r.MeasuredSince() == 0 {
		return false
	}
	pool := p.Get(r.Key.Origin, r.Cell.GPU, r.Cell.Driver).ForTorch(r.Group().Torch)
	increases := pool.Increases.For(r.Key.Origin, r.Cell.GPU, r.Cell.Driver, r.Cell.Workload.Name)
	if increases.Outdate(r) { // also a cell that was only predicted
		return pool.CanRun(&r.Cell)
	}
	return pool.Compare(cover.Job{Workload: r.Cell.Workload, Driver: r.Cell.Driver}, facts.Measure(r)).Outdated
}

func findNewestSweep(v registry.View, r *registry.Record) *registry.Sweep {
	id := slices.MaxFunc(r.Sweeps, func(a, b proto.MatrixID) int {
		return cmp.Compare(v.Sweeps[a].Index, v.Sweeps[b].Index)
	})
	return v.Sweeps[id]
}

// stacksOf returns the distinct stacks of the inventory's GPUs.
func stacksOf(v registry.View) map[poolKey][]proto.Stack {
	stacks := map[poolKey][]proto.Stack{}
	for _, gpu := range v.Inventory.GPUs {
		if pool := poolOf(gpu.Origin, gpu.Stack); !slices.Contains(stacks[pool], gpu.Stack) {
			stacks[pool] = append(stacks[pool], gpu.Stack)
		}
	}
	return stacks
}

// Cells returns the cells to measure again: all that the sweep has on the changed models and drivers.
func (o Outdated) Cells(v registry.View) (cells []proto.Cell) {
	stacks := stacksOf(v)
	for _, id := range o.Sweep.Cells {
		r := v.Records.Get(registry.Key{Origin: o.Sweep.Origin, Cell: id})
		if pool := poolOfRecord(r); o.pools[pool] && slices.ContainsFunc(stacks[pool], r.Cell.RunsOn) {
			cells = append(cells, r.Cell)
		}
	}
	return cells
}

// nameOutdated returns a sentence that names the sweeps to measure again on a model and driver, or "".
func nameOutdated(list []Outdated, pool poolKey) string {
	const mostNamed = 5
	var ids []string
	for _, o := range list {
		if o.pools[pool] {
			ids = append(ids, string(o.Sweep.ID))
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return " The command covers " + lists.JoinFirst(ids, mostNamed) + "."
}
