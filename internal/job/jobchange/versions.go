package jobchange

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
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
		if record == nil || record.Settled == nil || record.State() == proto.CellCancelled {
			return 0
		}
		return 1
	}
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(measured(a)-measured(b), counts[b]-counts[a], cmp.Compare(a, b))
	})
}

// VersionHosts is a version of a job, with GPUs whose agents run it.
type VersionHosts struct {
	Version proto.Workload
	GPUs    []*registry.GPU
}

// DescribeVersions says which hosts run which version of a job, the rarest first. It returns "" if all run the same.
func DescribeVersions(all []VersionHosts) string {
	const mostVersions, mostHosts = 4, 3
	hosts := map[string][]string{}
	for _, one := range all {
		name := nameVersion(one.Version, all)
		for _, gpu := range one.GPUs {
			host := fmt.Sprintf("%.64s", cmp.Or(gpu.Host, string(gpu.ID)))
			if !gpu.Online {
				host += " (offline)"
			}
			hosts[name] = lists.AddNew(hosts[name], host)
		}
	}
	if len(hosts) < 2 {
		return ""
	}
	names := slices.SortedFunc(maps.Keys(hosts), func(a, b string) int {
		return cmp.Or(len(hosts[a])-len(hosts[b]), cmp.Compare(a, b))
	})
	texts := lists.Map(names, func(name string) string {
		slices.SortFunc(hosts[name], lists.CompareNatural)
		return name + " on " + lists.JoinFirst(hosts[name], mostHosts)
	})
	return fmt.Sprintf("the hosts have %d versions of %s: %s",
		len(hosts), all[0].Version.Name, strings.Join(texts[:min(len(texts), mostVersions)], "; "))
}

// nameVersion returns a version's job_version, with its command line if others have another.
func nameVersion(w proto.Workload, all []VersionHosts) string {
	name := "the first version"
	if version := w.JobVersion(); version != "" {
		name = "version " + version
	}
	text, _ := w.Command()
	hasOtherCommand := func(other VersionHosts) bool { return other.Version.Params[proto.ParamCommand] != text }
	if slices.ContainsFunc(all, hasOtherCommand) {
		name += fmt.Sprintf(" of %.80q", text)
	}
	return name
}
