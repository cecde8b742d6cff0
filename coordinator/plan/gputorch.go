package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A check run that names no torch runs under that of the agents, and counts only for that version. So a group of
// another version gets no check runs, and is fitted again if the agents go back to its version.

// fleetGPUs is what the groups know of the inventory.
type fleetGPUs struct {
	gpus     map[proto.AgentID]*registry.GPU
	verdicts inventory.Verdicts
}

// followGPUs takes a changed inventory, and notes the cohorts whose next fit that affects.
func (f *Groups) followGPUs(v registry.View) {
	if registry.Same(f.gpus, v.Inventory.GPUs) {
		return
	}
	f.fleetGPUs = fleetGPUs{gpus: v.Inventory.GPUs, verdicts: inventory.Judge(v)}
	isAffected := func(g *group) bool {
		mayBeFitted := g.outdated || g.isProvisional
		return mayBeFitted && g.lacksItsTorch != f.wouldChangeTorch(g)
	}
	for _, c := range f.cohorts {
		if slices.ContainsFunc(c.groups, isAffected) {
			f.changed.add(c)
		}
	}
}

// wouldChangeTorch reports whether a group's check runs would run under another torch than its results come from.
func (f fleetGPUs) wouldChangeTorch(g *group) bool {
	like := slices.MinFunc(g.fit.Records, compareSizes)
	return f.verdicts.WouldChangeTorch(g.fit.Key.Origin, like.Cell, g.fit.Group.Torch)
}
