package inventory

import (
	"cmp"
	"maps"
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

func newGrowth(pool poolKey, index, since uint64, bytes proto.Bytes) growth {
	return growth{registry.Increase{Origin: pool.origin, GPU: pool.gpu, Driver: pool.driver, Index: index, Bytes: bytes}, since}
}

// inside makes it a growth of the allocator's need, in a cell that had this boundary.
func (g growth) inside(workload string, boundary, weights proto.Bytes) growth {
	g.Workload, g.Largest, g.Weights = workload, boundary, weights
	return g
}

// FindIncreases returns the increases that the inventory lacks. Checks show them, and so do cells that were measured
// again. Of the records it reads only those that differ from the ones in seen.
func (vs Verdicts) FindIncreases(v registry.View, seen registry.Records) (found registry.Increases) {
	grown := vs.growthInChecks()
	for _, record := range v.Records.Since(seen) {
		if record != nil {
			grown = append(grown, vs.growthInRecord(record)...)
		}
	}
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
	switch {
	case g.Bytes == 0:
		return add, len(known) == 0
	case g.Workload == "":
		add.Bytes -= others.Outside()
		return add, g.Bytes-known.Outside() > tolerance
	}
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
			g := newGrowth(pool, newest[pool], f.than.index, choose(f.Reading == proto.ReadingUsable, 0, f.Bytes))
			if f.Reading == proto.ReadingBoundary {
				g = g.inside(f.workload, f.than.boundary, f.than.weights)
			}
			grown = append(grown, g)
		}
	}
	return grown
}

// growthInRecord compares each measurement of a cell with the one that it replaced, if both ran under the same torch.
func (vs Verdicts) growthInRecord(record *registry.Record) (grown []growth) {
	for i, old := range record.Earlier {
		next := record
		if i+1 < len(record.Earlier) {
			next = record.Earlier[i+1]
		}
		was, is := someRun(old), someRun(next)
		if old.Replaced == 0 || next.Settled == nil || was == nil || is == nil || was.Stack.Torch != is.Stack.Torch || vs[is.Agent] != nil && vs[is.Agent].misleads() {
			continue
		}
		by := func(bytes proto.Bytes) growth { return newGrowth(poolOfRecord(record), old.Replaced, was.Index, bytes) }
		then, now := readMeters(was.Meters), readMeters(is.Meters)
		more := next.Settled.Boundary.Boundary - old.Settled.Boundary.Boundary
		if disagree(then.Context, now.Context) && now.Context > then.Context {
			grown = append(grown, by(now.Context-then.Context))
		} else if disagree(was.Card.Total, is.Card.Total) {
			grown = append(grown, by(0))
		}
		// The boundary of a job that varies from run to run counts only if its tensors have grown too.
		if more > 0 && certifyingRun(old) != nil && certifyingRun(next) != nil && isExact(old) && isExact(next) {
			grown = append(grown, by(more).inside(record.Cell.Workload.Name, old.Settled.Boundary.Boundary, weightsOf(old)))
		} else if disagree(then.Allocated, now.Allocated) && now.Allocated > then.Allocated {
			more = max(now.Allocated-then.Allocated, choose(record.Cell.QuotaKind == proto.QuotaAllocator && old.Settled.Boundary.Boundary > 0, more, 0))
			grown = append(grown, by(more).inside(record.Cell.Workload.Name, then.Allocated, weightsOf(old)))
		}
	}
	return grown
}

// someRun returns a measurement's recording, or else the run that certified it, or nil.
func someRun(r *registry.Record) *registry.Run { return cmp.Or(r.Recording(), certifyingRun(r)) }

func weightsOf(r *registry.Record) proto.Bytes {
	if run := someRun(r); run != nil && run.Meters.Weights != nil {
		return *run.Meters.Weights
	}
	return 0
}

// Outdated is a sweep with results that are older than an increase.
type Outdated struct {
	Sweep *registry.Sweep
	// pools are the models and drivers on which it has such results.
	pools map[poolKey]bool
}

// FindOutdated returns the sweeps to measure again, the newest first. A cell counts for the newest sweep that has it.
// It leaves out the cells that are in work, and those that no GPU of the inventory could run.
func FindOutdated(v registry.View) (list []Outdated) {
	if len(v.Inventory.Increases) == 0 {
		return nil
	}
	stacks, pools := stacksOf(v), map[*registry.Sweep]map[poolKey]bool{}
	for _, r := range v.Records.All() {
		if r.Settled == nil || len(r.Sweeps) == 0 || len(r.Runs) == 0 || r.Recording() == nil && r.Settled.Boundary.Boundary == 0 {
			continue
		}
		pool := poolOfRecord(r)
		if len(v.Inventory.Increases.For(pool.origin, pool.gpu, pool.driver, r.Cell.Workload.Name).Since(r.Runs[0].Index)) == 0 || !slices.ContainsFunc(stacks[pool], r.Cell.RunsOn) {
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
