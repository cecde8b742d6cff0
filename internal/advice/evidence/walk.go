package evidence

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A job's versions are its command lines and the states of its files. A workload's name stands for the versions that
// the agents run, and its answer is the largest of theirs. Quotas and formulas both come from the walk in this file.

// Walk lists the versions of a job that an answer must cover, each with its drivers.
type Walk struct{ installations []installation }

// installation is the GPUs whose agents have one version of a job.
type installation struct {
	// choices are the measured versions that may answer for these GPUs, the best first: their own, the one that they
	// had before, and then the others, newest first. An answer from another version than their own names the GPUs.
	choices []proto.Workload
	gpus    []*registry.GPU
	// othersDrivers are those under which only other installations run the job.
	othersDrivers []string
}

// Step is one version that a walk asks about.
type Step struct {
	Version proto.Workload
	// isStandIn says that the steps before it had no results for the same GPUs.
	isStandIn     bool
	othersDrivers []string
}

// NeedsDriver reports whether the step's answer must hold under a driver that was asked for.
func (s Step) NeedsDriver(driver string) bool { return !slices.Contains(s.othersDrivers, driver) }

// AskEach returns an answer for each version in use, and a note if they come from several versions. While ask reports
// that a version has no results, the next choice stands in for it. If none has any, the first one's answer is kept.
func AskEach[A any](w Walk, ask func(Step) (a A, hasResults bool)) (answers []A, note string) {
	var used []jobchange.VersionHosts
	for _, installed := range w.installations {
		a, version := askInTurn(installed, ask)
		answers = append(answers, a)
		used = append(used, jobchange.VersionHosts{Version: version, GPUs: installed.gpus})
	}
	if len(used) < 2 {
		return answers, ""
	}
	if text := jobchange.DescribeVersions(used); text != "" {
		note = text + "; " + answer.HoldsForEachVersion
	}
	return answers, note
}

func askInTurn[A any](installed installation, ask func(Step) (A, bool)) (A, proto.Workload) {
	var first A
	for i, version := range installed.choices {
		a, hasResults := ask(Step{Version: version, isStandIn: i > 0, othersDrivers: installed.othersDrivers})
		if hasResults {
			return a, version
		}
		if i == 0 {
			first = a
		}
	}
	return first, installed.choices[0]
}

// PlanWalk sorts the GPUs of a model by the version of a job that they have. measured lists the versions with results,
// newest first. drivers limits the GPUs, unless it is nil. If no GPU has the job, the walk asks for the newest version.
func (f *Fleet) PlanWalk(origin proto.Origin, model string, drivers []string, measured []proto.Workload) (walk Walk) {
	var gpus []*registry.GPU
	for _, id := range slices.Sorted(maps.Keys(f.View.Inventory.GPUs)) {
		gpu := f.View.Inventory.GPUs[id]
		hasDriver := drivers == nil || slices.Contains(drivers, gpu.Stack.Driver)
		isAsked := gpu.Origin == origin && gpu.Stack.GPU == model && hasDriver
		if isAsked && f.View.JobOn(id, measured[0]).Status != registry.JobAbsent {
			gpus = append(gpus, gpu)
		}
	}
	if len(gpus) == 0 {
		return Walk{[]installation{{choices: measured}}}
	}
	driverOfGPU := func(gpu *registry.GPU) string { return gpu.Stack.Driver }
	allDrivers := lists.Distinct(gpus, driverOfGPU)
	for _, alike := range lists.Group(gpus, func(gpu *registry.GPU) [2]int { return f.rankVersions(gpu, measured) }) {
		own := lists.Distinct(alike, driverOfGPU)
		walk.installations = append(walk.installations, installation{
			choices:       putFirst(measured, f.rankVersions(alike[0], measured)),
			gpus:          alike,
			othersDrivers: lists.Keep(allDrivers, func(driver string) bool { return !slices.Contains(own, driver) }),
		})
	}
	return walk
}

// putFirst moves the versions at some positions to the front. It passes over -1.
func putFirst(versions []proto.Workload, positions [2]int) (ordered []proto.Workload) {
	for _, at := range slices.Compact(slices.Clone(positions[:])) {
		if at >= 0 {
			ordered = append(ordered, versions[at])
		}
	}
	for at, version := range versions {
		if at != positions[0] && at != positions[1] {
			ordered = append(ordered, version)
		}
	}
	return ordered
}

// rankVersions returns the positions in measured of a GPU's own version and of the one before, or -1 for either.
func (f *Fleet) rankVersions(gpu *registry.GPU, measured []proto.Workload) [2]int {
	own := slices.IndexFunc(measured, f.View.JobOn(gpu.ID, measured[0]).Workload.Equal)
	earlier, changed := f.View.EarlierJobOn(gpu.ID, measured[0])
	if !changed {
		return [2]int{own, -1}
	}
	return [2]int{own, slices.IndexFunc(measured, earlier.Equal)}
}
