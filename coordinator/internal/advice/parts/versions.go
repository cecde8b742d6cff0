package parts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A job's versions are its command lines and the states of its files. A workload's name stands for the versions that
// the agents run.

// installation is the GPUs whose agents have one version of a job.
type installation struct {
	version proto.Workload
	// choices are the tables of each measured version, the best first: these GPUs' own, the one that they had before,
	// and then the others, newest first.
	choices [][]*facts.Table
	gpus    []facts.Installed
	// othersDrivers are those under which only other installations run the job.
	othersDrivers []string
}

// listTables returns those that may answer under a driver, the best first.
func (i *installation) listTables(driver string) (tables []*facts.Table) {
	hasDriver := func(t *facts.Table) bool { return t.Group.Driver == driver }
	for _, version := range i.choices {
		tables = append(tables, lists.Keep(version, hasDriver)...)
		tables = append(tables, slices.DeleteFunc(slices.Clone(version), hasDriver)...)
	}
	return tables
}

func versionOf(tables []*facts.Table) proto.Workload { return tables[0].Group.Workload }

// sortVersions groups tables by their version, the one with the newest sweep first. Within each, the driver that ran
// last comes first.
func (f *Fleet) sortVersions(tables []*facts.Table) [][]*facts.Table {
	tables = slices.SortedFunc(slices.Values(tables), func(a, b *facts.Table) int {
		byRun := cmp.Compare(b.Summary.NewestRun(), a.Summary.NewestRun())
		return cmp.Or(byRun, cmp.Compare(a.Group.Driver, b.Group.Driver))
	})
	versions := lists.Group(tables, paramsOf)
	if len(versions) == 1 {
		return versions
	}
	lastAsked := map[string]uint64{}
	for _, t := range tables {
		lastAsked[paramsOf(t)] = max(lastAsked[paramsOf(t)], f.LastAsked(t))
	}
	slices.SortFunc(versions, func(a, b []*facts.Table) int {
		first := paramsOf(a[0])
		second := paramsOf(b[0])
		return cmp.Or(cmp.Compare(lastAsked[second], lastAsked[first]), cmp.Compare(first, second))
	})
	return versions
}

// listInstallations sorts the GPUs of a scope by the version of the job that they have. If there is only one version to
// ask, or no GPU has the job, one installation stands for all.
func (f *Fleet) listInstallations(s Scope) (installations []*installation) {
	versions := f.sortVersions(lists.Map(s.Results, func(r Results) *facts.Table { return r.Table }))
	newest := versionOf(versions[0])
	var gpus []facts.Installed
	if len(versions) > 1 {
		gpus = f.ListInstalled(s.Origin, s.GPU, Versions(s.Drivers), newest)
	}
	if len(gpus) == 0 {
		return []*installation{{version: newest, choices: versions}}
	}
	driverOfGPU := func(gpu facts.Installed) string { return gpu.Driver }
	allDrivers := lists.Distinct(gpus, driverOfGPU)
	for _, alike := range lists.Group(gpus, func(gpu facts.Installed) [2]int { return rankVersions(gpu, versions) }) {
		ownDrivers := lists.Distinct(alike, driverOfGPU)
		installations = append(installations, &installation{
			version: alike[0].Version,
			choices: putFirst(versions, rankVersions(alike[0], versions)),
			gpus:    alike,
			othersDrivers: lists.Keep(allDrivers, func(driver string) bool {
				return !slices.Contains(ownDrivers, driver)
			}),
		})
	}
	return installations
}

// rankVersions returns the positions of a GPU's own version and of the one before it, or -1 for either.
func rankVersions(gpu facts.Installed, versions [][]*facts.Table) [2]int {
	find := func(version proto.Workload) int {
		return slices.IndexFunc(versions, func(tables []*facts.Table) bool { return versionOf(tables).Equal(version) })
	}
	if gpu.Earlier == nil {
		return [2]int{find(gpu.Version), -1}
	}
	return [2]int{find(gpu.Version), find(*gpu.Earlier)}
}

// putFirst moves the versions at some positions to the front. It passes over -1.
func putFirst(versions [][]*facts.Table, positions [2]int) (ordered [][]*facts.Table) {
	for _, at := range slices.Compact(positions[:]) {
		if at >= 0 {
			ordered = append(ordered, versions[at])
		}
	}
	for at, version := range versions {
		if !slices.Contains(positions[:], at) {
			ordered = append(ordered, version)
		}
	}
	return ordered
}

// ListSuccessors returns the tables of the other versions of a job that hosts run, and that a table's formula would
// answer for because they have none of their own. hasFormula tells that of a version.
func (f *Fleet) ListSuccessors(t *facts.Table, hasFormula func(proto.Workload) bool) []*facts.Table {
	own := t.Group
	return lists.Keep(f.Tables(t.Origin, own.Workload.Name), func(other *facts.Table) bool {
		version := other.Group.Workload
		isOnPool := other.Group.GPU == own.GPU && other.Group.Driver == own.Driver
		hasSettings := other.Group.ChunkSize == own.ChunkSize && maps.Equal(other.Group.Env, own.Env)
		if !isOnPool || !hasSettings || version.Equal(own.Workload) {
			return false
		}
		isOfJob := version.WithoutVersion().Equal(own.Workload.WithoutVersion())
		return isOfJob && !hasFormula(version) && f.isNextChoice(t, version, hasFormula)
	})
}

// isNextChoice reports whether a table may answer for a GPU that has another version; see installation.choices.
func (f *Fleet) isNextChoice(t *facts.Table, version proto.Workload, hasFormula func(proto.Workload) bool) bool {
	for _, gpu := range f.ListInstalled(t.Origin, t.Group.GPU, []string{t.Group.Driver}, version) {
		if !gpu.Version.Equal(version) {
			continue
		}
		if gpu.Earlier == nil || gpu.Earlier.Equal(t.Group.Workload) || !hasFormula(*gpu.Earlier) {
			return true
		}
	}
	return false
}

// DescribeStopped names the hosts whose agents are stopped, so that an edit of a job there would go unnoticed. It has
// no message if there are none.
func (f *Fleet) DescribeStopped(origin proto.Origin, model string, drivers []string, workload string) warning.Warning {
	var hosts []string
	since := f.Now
	for _, agent := range f.ListStopped(origin, model, drivers, workload) {
		hosts = append(hosts, fmt.Sprintf("%.64s", agent.Host))
		if agent.Seen.Before(since) {
			since = agent.Seen
		}
	}
	if len(hosts) == 0 {
		return warning.Warning{}
	}
	slices.SortFunc(hosts, lists.CompareNatural)
	return wording.AgentsStopped(slices.Compact(hosts), f.Now.Sub(since))
}
