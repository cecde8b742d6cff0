package facts

import (
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// catalog lists the groups that have or had formulas, so that a request for one job need not look at all.
type catalog struct {
	// groups counts how often each is in View.Coefficients and View.History.
	groups map[jobName]map[registry.GroupKey]int
	// drivers and torches count the groups that have formulas now.
	drivers, torches map[string]int
}

type jobName struct{ workload, env string }

func newCatalog() catalog {
	return catalog{map[jobName]map[registry.GroupKey]int{}, map[string]int{}, map[string]int{}}
}

// countGroup adds the group of a stored set, or takes it out. by is 1 or -1.
func (c catalog) countGroup(key registry.GroupKey, set *registry.CoefficientSet, by int) {
	g := set.Models[0].Group
	name := jobName{g.Workload.Name, KeyOf(g.Env)}
	if c.groups[name] == nil {
		c.groups[name] = map[registry.GroupKey]int{}
	}
	count(c.groups[name], key, by)
	if len(c.groups[name]) == 0 {
		delete(c.groups, name)
	}
}

// countFit is countGroup for a group's present formulas.
func (c catalog) countFit(key registry.GroupKey, set *registry.CoefficientSet, by int) {
	c.countGroup(key, set, by)
	count(c.drivers, set.Models[0].Group.Driver, by)
	count(c.torches, set.Models[0].Group.Torch, by)
}

// ListGroups returns those of View.GroupKeys that have a workload and exactly these variables.
func (r Reader) ListGroups(workload string, env map[string]string) []registry.GroupKey {
	x := r.lock()
	defer x.mu.Unlock()
	return slices.SortedFunc(maps.Keys(x.catalog.groups[jobName{workload, KeyOf(env)}]), registry.GroupKey.Compare)
}

// HasFormulasFor reports whether any group with formulas has exactly this driver, and whether any has this torch.
func (r Reader) HasFormulasFor(driver, torch string) (hasDriver, hasTorch bool) {
	x := r.lock()
	defer x.mu.Unlock()
	return x.catalog.drivers[driver] > 0, x.catalog.torches[torch] > 0
}

// Workloads iterates over all that were swept or imported, in no order, and some more than once.
func (r Reader) Workloads() iter.Seq[proto.Workload] {
	return func(yield func(proto.Workload) bool) {
		for _, set := range r.View.Coefficients {
			if len(set.Models) > 0 && !yield(set.Models[0].Group.Workload) {
				return
			}
		}
		for _, sweep := range r.View.Sweeps {
			for _, w := range r.View.JobsOf(sweep) {
				if !yield(w) {
					return
				}
			}
		}
	}
}

// ListSweptAt returns the workloads of the sweep that was submitted at a raft index, if there is one.
func (r Reader) ListSweptAt(index uint64) []proto.Workload {
	for _, sweep := range r.View.Sweeps {
		if sweep.Index == index {
			return r.View.JobsOf(sweep)
		}
	}
	return nil
}
