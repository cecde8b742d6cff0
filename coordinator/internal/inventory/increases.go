package inventory

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// growth is an increase as one comparison showed it. It may include increases that are already known.
type growth struct {
	registry.Increase
	// since is the raft index of the earlier run.
	since uint64
}

// newGrowth returns a growth of the allocator's need in a cell. than is the earlier run.
func newGrowth(pool poolKey, workload string, index uint64, than reading, bytes proto.Bytes) growth {
	return growth{registry.Increase{Origin: pool.origin, GPU: pool.gpu, Driver: pool.driver, Workload: workload, Index: index, Bytes: bytes,
		Largest: than.boundary, Weights: than.weights}, than.index}
}

// FindIncreases returns the increases inside the allocator that checks of GPUs have shown, and that the inventory
// lacks. Package growth finds those that the runs of cells show.
func (vs Verdicts) FindIncreases(v registry.View) (found registry.Increases) {
	grown := vs.growthInChecks()
	slices.SortFunc(grown, func(a, b growth) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.since, a.since),
			cmp.Compare(a.GPU, b.GPU), cmp.Compare(a.Driver, b.Driver), cmp.Compare(a.Workload, b.Workload), cmp.Compare(b.Largest, a.Largest))
	})
	all := v.Inventory.Increases
	for _, g := range grown {
		if add, isNew := g.beyond(all); isNew && !slices.Equal(all, all.With(add)) {
			all, found = all.With(add), found.With(add)
		}
	}
	return found
}

// beyond returns the part of a growth that the known increases do not explain, and false if they explain all of it.
func (g growth) beyond(known registry.Increases) (registry.Increase, bool) {
	known = known.For(g.Origin, g.GPU, g.Driver, g.Workload).Since(g.since).Keep(func(i registry.Increase) bool { return i.Workload == g.Workload })
	others := known.Keep(func(i registry.Increase) bool { return i.Index != g.Index })
	add := g.Increase
	add.Bytes -= others.Inside(g.Largest)
	return add, add.Bytes > choose(len(others) > 0, tolerance, 0)
}

// growthInChecks returns what the normal GPUs need beyond the runs that certified their cells. It waits until the
// checks of a model and driver have ended, because until then an odd GPU can look normal.
func (vs Verdicts) growthInChecks() (grown []growth) {
	running, newest := map[poolKey]bool{}, map[poolKey]uint64{}
	for _, m := range vs {
		pool := poolOf(m.gpu.Origin, m.gpu.Stack)
		if running[pool] = running[pool] || m.Running; len(m.grown) > 0 {
			newest[pool] = max(newest[pool], m.readings.Index)
		}
	}
	for _, m := range vs {
		pool := poolOf(m.gpu.Origin, m.gpu.Stack)
		if running[pool] {
			continue
		}
		for _, f := range m.grown {
			grown = append(grown, newGrowth(pool, f.workload, newest[pool], *f.than, f.Bytes))
		}
	}
	return grown
}

// Misleads reports whether an agent's GPU is known to differ, so that its runs say nothing about the job.
func (vs Verdicts) Misleads(id proto.AgentID) bool { return vs[id] != nil && vs[id].misleads() }

// someRun returns a measurement's recording, or else the run that certified it, or nil.
func someRun(r *registry.Record) *registry.Run { return cmp.Or(r.Recording(), certifyingRun(r)) }

func weightsOf(r *registry.Record) proto.Bytes {
	if run := someRun(r); run != nil && run.Meters.Weights != nil {
		return *run.Meters.Weights
	}
	return 0
}
