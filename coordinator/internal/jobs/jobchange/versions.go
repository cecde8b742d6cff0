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

// Versions has one version of each job of a matrix, in the order of proto.Workload.CompareVariants. A matrix has a job
// for each combination of its parameters.
type Versions []proto.Workload

// VersionsOf returns the version that each job has in the first of its cells.
func VersionsOf(cells []proto.Cell) (versions Versions) {
	for _, cell := range cells {
		at, isListed := slices.BinarySearchFunc(versions, cell.Workload, proto.Workload.CompareVariants)
		if !isListed {
			versions = slices.Insert(versions, at, cell.Workload)
		}
	}
	return versions
}

// Find returns the version of the job that w is any version of.
func (vs Versions) Find(w proto.Workload) (proto.Workload, bool) {
	at, isListed := slices.BinarySearchFunc(vs, w, proto.Workload.CompareVariants)
	if !isListed {
		return proto.Workload{}, false
	}
	return vs[at], true
}

// Has reports whether w's job is among these, in any version.
func (vs Versions) Has(w proto.Workload) bool {
	_, isListed := vs.Find(w)
	return isListed
}

// Agree reports whether two lists have a job in common, and the same version of each such job.
func (vs Versions) Agree(others Versions) bool {
	differs := func(w proto.Workload) bool {
		other, isShared := others.Find(w)
		return isShared && !other.Equal(w)
	}
	return slices.ContainsFunc(vs, others.Has) && !slices.ContainsFunc(vs, differs)
}

// WithVersion returns a copy of one job's cells for another version of it.
func WithVersion(cells []proto.Cell, version string) []proto.Cell {
	cells = slices.Clone(cells)
	for i := range cells {
		cells[i].Workload = cells[i].Workload.WithJobVersion(version)
	}
	return cells
}

// GroupByJob puts together the cells of each job on each GPU model and driver.
func GroupByJob(cells []proto.Cell) [][]proto.Cell {
	type poolJob struct{ gpu, driver, job string }
	var last proto.Workload
	job := jobKey(last)
	return lists.Group(cells, func(c proto.Cell) poolJob {
		if !c.Workload.Equal(last) { // a key for each cell would take most of the time
			last = c.Workload
			job = jobKey(last)
		}
		return poolJob{c.GPU, c.Driver, job}
	})
}

// ForInstalledVersions returns the cells of a matrix for the versions of its jobs that the agents have. A sweep has one
// version of a job on each GPU model and driver, so there is a further list of cells for each further version. The
// first has those that still lack results.
func ForInstalledVersions(
	v registry.View, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo,
) [][]proto.Cell {
	if len(cells) == 0 || len(v.Jobs.Known) == 0 {
		return [][]proto.Cell{cells}
	}
	entries := map[proto.Pool][]*registry.AgentJobs{}
	for _, a := range agents {
		entries[a.Stack.Pool(a.Origin)] = append(entries[a.Stack.Pool(a.Origin)], EntryOf(v, a))
	}
	var sweeps [][]proto.Cell
	for _, ofJob := range GroupByJob(cells) {
		first := ofJob[0]
		for i, version := range listVersions(v, origin, first, entries[proto.PoolOf(origin, first.GPU, first.Driver)]) {
			if i == len(sweeps) {
				sweeps = append(sweeps, nil)
			}
			sweeps[i] = append(sweeps[i], WithVersion(ofJob, version)...)
		}
	}
	for _, sweep := range sweeps {
		slices.SortFunc(sweep, proto.Cell.Compare)
	}
	return sweeps
}

// listVersions returns the versions of a cell's job on the agents of its GPU model and driver: those in which the cell
// has no result, and then those of most agents. If no agent tells, it returns the newest.
func listVersions(v registry.View, origin proto.Origin, cell proto.Cell, agents []*registry.AgentJobs) []string {
	counts := map[string]int{}
	for _, agent := range agents {
		has := v.Jobs.On(agent, origin, cell.Workload)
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
