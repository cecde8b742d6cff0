package jobchange

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// WithVersion returns a copy of some cells for another version of their job.
func WithVersion(cells []proto.Cell, version string) []proto.Cell {
	cells = slices.Clone(cells)
	for i := range cells {
		cells[i].Workload = cells[i].Workload.WithJobVersion(version)
	}
	return cells
}

// ForInstalledVersions returns the cells of a matrix for the versions of its job that the agents have. A sweep has one
// version on each GPU model and driver, so there is a further list of cells for each further version. The first has
// those that still lack results.
func ForInstalledVersions(
	v registry.View, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo,
) [][]proto.Cell {
	if len(cells) == 0 || len(v.Jobs.Known) == 0 {
		return [][]proto.Cell{cells}
	}
	byPool := map[proto.Pool][]proto.Cell{}
	for _, cell := range cells {
		pool := proto.PoolOf(origin, cell.GPU, cell.Driver)
		byPool[pool] = append(byPool[pool], cell)
	}
	var sweeps [][]proto.Cell
	for _, pool := range slices.Sorted(maps.Keys(byPool)) {
		for i, version := range listVersions(v, origin, byPool[pool][0], agents) {
			if i == len(sweeps) {
				sweeps = append(sweeps, nil)
			}
			sweeps[i] = append(sweeps[i], WithVersion(byPool[pool], version)...)
		}
	}
	for _, sweep := range sweeps {
		slices.SortFunc(sweep, proto.Cell.Compare)
	}
	return sweeps
}

// listVersions returns the versions of a cell's job on the agents of its GPU model and driver: those in which the cell
// has no result, and then those of most agents. If no agent tells, it returns the newest.
func listVersions(v registry.View, origin proto.Origin, cell proto.Cell, agents []proto.AgentInfo) []string {
	counts := map[string]int{}
	for _, a := range agents {
		if a.Origin != origin || a.Stack.GPU != cell.GPU || a.Stack.Driver != cell.Driver {
			continue
		}
		has := Installed(v, a, cell.Workload)
		if has.Status == registry.JobKnown && has.Workload.JobID(origin) == cell.Workload.JobID(origin) {
			counts[has.Workload.JobVersion()]++
		}
	}
	if len(counts) == 0 {
		return []string{v.Jobs.On(nil, origin, cell.Workload).Workload.JobVersion()}
	}
	measured := func(version string) int {
		cell.Workload = cell.Workload.WithJobVersion(version)
		record := v.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()})
		if record == nil || record.Settled == nil || record.IsAbandoned() {
			return 0
		}
		return 1
	}
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(measured(a)-measured(b), counts[b]-counts[a], cmp.Compare(a, b))
	})
}
