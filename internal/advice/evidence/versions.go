package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A job's versions are its command lines and the states of its files. A workload's name stands for the versions that
// the agents run, and its answer is the largest of theirs.

// Installation is the GPUs whose agents have one version of a job.
type Installation struct {
	// Choices are the measured versions that may answer for these GPUs, the best first: their own, the one that they
	// had before, and then the others, newest first. An answer from another version than their own names the GPUs.
	Choices []proto.Workload
	GPUs    []*registry.GPU
	// othersDrivers are those under which only other installations run the job.
	othersDrivers []string
}

// NeedsDriver reports whether the installation's answer must hold under a driver that was asked for.
func (i Installation) NeedsDriver(driver string) bool {
	return !slices.Contains(i.othersDrivers, driver)
}

// FindInstallations sorts the GPUs of a model by the version of a job that they have. measured lists the versions
// with results, newest first. drivers limits the GPUs, unless it is nil. If no GPU has the job, the one installation
// has no GPUs.
func (f *Fleet) FindInstallations(
	origin proto.Origin, model string, drivers []string, measured []proto.Workload,
) (installations []Installation) {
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
		return []Installation{{Choices: measured}}
	}
	driverOfGPU := func(gpu *registry.GPU) string { return gpu.Stack.Driver }
	allDrivers := lists.Distinct(gpus, driverOfGPU)
	for _, alike := range lists.Group(gpus, func(gpu *registry.GPU) [2]int { return f.rankVersions(gpu, measured) }) {
		own := lists.Distinct(alike, driverOfGPU)
		installations = append(installations, Installation{
			Choices:       putFirst(measured, f.rankVersions(alike[0], measured)),
			GPUs:          alike,
			othersDrivers: lists.Keep(allDrivers, func(driver string) bool { return !slices.Contains(own, driver) }),
		})
	}
	return installations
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

// ListVersions returns the workloads of some groups, each once, the one with the newest sweep first.
func (f *Fleet) ListVersions(origin proto.Origin, groups []proto.Group) []proto.Workload {
	x := f.lockIndex()
	defer x.mu.Unlock()
	var entries []*known
	for _, group := range groups {
		workload, variant := keysOf(origin, group)
		entries = append(entries, cmp.Or(x.subjects[workload][variant], &known{group: group}))
	}
	return x.listVersionsLocked(entries)
}

func (x *Index) listVersionsLocked(entries []*known) []proto.Workload {
	workloads := map[string]proto.Workload{}
	newest := map[string]uint64{}
	for _, k := range entries {
		key := keyOf(k.group.Workload.Params)
		workloads[key] = k.group.Workload
		for id := range k.sweeps {
			if s := x.sweeps[id]; s != nil && !s.Cancelled {
				newest[key] = max(newest[key], s.Index)
			}
		}
	}
	keys := slices.SortedFunc(maps.Keys(workloads), func(a, b string) int {
		return cmp.Or(cmp.Compare(newest[b], newest[a]), cmp.Compare(a, b))
	})
	return lists.Map(keys, func(key string) proto.Workload { return workloads[key] })
}

// DescribeInstallations returns the note on an answer that covers several versions. used has the version that
// answered for each installation. It is "" if they are all the same.
func DescribeInstallations(installations []Installation, used []proto.Workload) string {
	var all []jobchange.VersionHosts
	for i, installation := range installations {
		all = append(all, jobchange.VersionHosts{Version: used[i], GPUs: installation.GPUs})
	}
	if text := jobchange.DescribeVersions(all); text != "" {
		return text + "; " + answer.HoldsForEachVersion
	}
	return ""
}

// DescribeStopped returns the note on the GPUs whose agents are stopped, so that an edit of a job there would go
// unnoticed. It is "" if there are none.
func (d *Data) DescribeStopped(origin proto.Origin, model string, drivers []string, workload string) string {
	const mostNamed = 3
	var hosts []string
	since := d.Now
	for id, agent := range d.View.Jobs.Agents {
		gpu := d.View.Inventory.GPUs[id]
		if gpu == nil || gpu.Online {
			continue
		}
		isAsked := gpu.Origin == origin && gpu.Stack.GPU == model && slices.Contains(drivers, gpu.Stack.Driver)
		if !isAsked || !d.watches(agent, workload) {
			continue
		}
		hosts = append(hosts, fmt.Sprintf("%.64s", cmp.Or(gpu.Host, string(id))))
		if gpu.Seen.Before(since) {
			since = gpu.Seen
		}
	}
	hosts = slices.Compact(slices.SortedFunc(slices.Values(hosts), lists.CompareNatural))
	age := describeAge(d.Now.Sub(since))
	switch len(hosts) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("the agent of %s is stopped, and has %s for %s", hosts[0], answer.NotLookedAtFiles, age)
	}
	return fmt.Sprintf("the agents of %s are stopped, and have %s for up to %s",
		lists.JoinFirst(hosts, mostNamed), answer.NotLookedAtFiles, age)
}

// watches reports whether an agent has a workload, and has looked at its files.
func (d *Data) watches(agent *registry.AgentJobs, workload string) bool {
	for id, state := range agent.States {
		if job := d.View.Jobs.Known[id]; job != nil && job.Workload.Name == workload && state.Copy != "" {
			return true
		}
	}
	return false
}

func describeAge(age time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case age >= 2*day:
		return lists.Counted(int(age/day), "day")
	case age >= 2*time.Hour:
		return lists.Counted(int(age/time.Hour), "hour")
	}
	return lists.Counted(max(1, int(age/time.Minute)), "minute")
}

// installedScopes holds a job's installations, and the results of its versions.
type installedScopes struct {
	installations []Installation
	// scopes looks up a version's results when they are first needed. Its key is that of the version's parameters.
	scopes map[string]func() (scope, error)
}

// findInstalledScopes returns the results of a version that the agents run, with those of all versions attached.
func (f *Fleet) findInstalledScopes(q answer.Question, model string, measured []proto.Workload) (scope, error) {
	var drivers []string
	if q.Driver != "" && q.Driver != answer.AllDrivers {
		named, err := answer.SplitDrivers(q.Driver)
		if err != nil {
			return scope{}, err
		}
		drivers = lists.Map(f.ListDrivers(named, q.Origin, model), func(d Driver) string { return d.Version })
	}
	all := &installedScopes{f.FindInstallations(q.Origin, model, drivers, measured), map[string]func() (scope, error){}}
	for _, version := range measured {
		all.scopes[keyOf(version.Params)] = sync.OnceValues(func() (scope, error) {
			return f.findVersionScope(askAbout(q, version))
		})
	}
	s, err := all.scopes[keyOf(all.installations[0].Choices[0].Params)]()
	s.installed = all
	return s, err
}

// askAbout returns the question for exactly one variant and version.
func askAbout(q answer.Question, w proto.Workload) answer.Question {
	q.Params = w.Params
	q.ExactParams = true
	return q
}

// answerForVersions returns the largest of the answers for the job's installations.
func (s scope) answerForVersions(q answer.Question, ask asker) (quotaAnswer, error) {
	if s.installed == nil {
		return s.answerForDrivers(q, ask)
	}
	var answers []quotaAnswer
	var used []proto.Workload
	for _, installation := range s.installed.installations {
		a, version, err := s.installed.answerFor(installation, q, ask)
		if err != nil {
			return a, err
		}
		answers = append(answers, a)
		used = append(used, version)
	}
	if len(answers) == 1 {
		return answers[0], nil
	}
	out := combine(answers)
	out.Drivers = largestByDriver(answers)
	out.Notes = lists.AddNew(out.Notes, DescribeInstallations(s.installed.installations, used))
	return out, nil
}

// answerFor asks an installation's choices in turn. Another version stands in only while the GPUs' own has no results
// for the size, and never for one that does not fit.
func (all *installedScopes) answerFor(
	installation Installation, q answer.Question, ask asker,
) (quotaAnswer, proto.Workload, error) {
	var firstRefusal error
	for _, version := range installation.Choices {
		var a quotaAnswer
		s, err := all.scopes[keyOf(version.Params)]()
		if err == nil {
			a, err = s.forInstallation(installation).answerForDrivers(askAbout(q, version), ask)
		}
		if !answer.IsRefusal(err, answer.NotCovered, answer.OutsideDomain, answer.UnknownDriver) {
			return a, version, err
		}
		firstRefusal = cmp.Or(firstRefusal, err)
	}
	return quotaAnswer{}, proto.Workload{}, firstRefusal
}

// forInstallation returns the scope without the drivers that an installation does not need.
func (s scope) forInstallation(installation Installation) scope {
	if s.drivers != nil {
		s.drivers = new(*s.drivers)
		isNeeded := func(d Driver) bool { return installation.NeedsDriver(d.Version) }
		s.drivers.asked = lists.Keep(s.drivers.asked, isNeeded)
	}
	return s
}

// largestByDriver returns the largest amounts that some answers give for each driver.
func largestByDriver(answers []quotaAnswer) (drivers []answer.DriverQuota) {
	var all []answer.DriverQuota
	for _, r := range answers {
		all = append(all, r.Drivers...)
	}
	for _, same := range lists.Group(all, func(d answer.DriverQuota) string { return d.Driver }) {
		largest := slices.MaxFunc(same, func(a, b answer.DriverQuota) int { return cmp.Compare(a.Quota, b.Quota) })
		for _, d := range same {
			largest.Card = max(largest.Card, d.Card)
		}
		drivers = append(drivers, largest)
	}
	slices.SortFunc(drivers, func(a, b answer.DriverQuota) int { return cmp.Compare(a.Driver, b.Driver) })
	return drivers
}
