package inventory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Outdated is a sweep with results from GPUs that have changed since.
type Outdated struct {
	Sweep *registry.Sweep
	// pools are the models and drivers on which it has such results.
	pools map[poolKey]bool
}

// FindOutdated returns the sweeps to measure again, the newest first. A cell counts for the newest sweep that has it.
// It leaves out the cells that are in work, and those that no GPU of the inventory could run.
func FindOutdated(v registry.View) (list []Outdated) {
	if len(v.Inventory.GPUs) == 0 {
		return nil
	}
	present, stacks, pools := Describe(v), stacksOf(v), map[*registry.Sweep]map[poolKey]bool{}
	for _, r := range v.Records.All() {
		if r.Settled == nil || len(r.Sweeps) == 0 || len(r.Runs) == 0 || r.Recording() == nil && r.Settled.Boundary.Boundary == 0 {
			continue
		}
		pool := poolOfRecord(r)
		if !present.GPUs(pool.origin, pool.gpu, pool.driver, r.Group().Torch).Compare(r).Outdated || !slices.ContainsFunc(stacks[pool], r.Cell.RunsOn) {
			continue
		}
		sweep := v.Sweeps[slices.MaxFunc(r.Sweeps, func(a, b proto.MatrixID) int { return cmp.Compare(v.Sweeps[a].Index, v.Sweeps[b].Index) })]
		if pools[sweep] == nil {
			pools[sweep] = map[poolKey]bool{}
		}
		pools[sweep][pool] = true
	}
	for _, sweep := range slices.SortedFunc(maps.Keys(pools), func(a, b *registry.Sweep) int { return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(a.ID, b.ID)) }) {
		list = append(list, Outdated{sweep, pools[sweep]})
	}
	return list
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
	const most = 5
	var names string
	n := 0
	for _, o := range list {
		if !o.pools[pool] {
			continue
		}
		if n++; n > most {
			return names + " and more."
		}
		names += choose(n == 1, " That covers ", ", ") + string(o.Sweep.ID)
	}
	return names + choose(n > 0, ".", "")
}
