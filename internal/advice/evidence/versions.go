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
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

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

// installedScopes holds the walk over a job's versions, and their results.
type installedScopes struct {
	walk Walk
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
	all := &installedScopes{f.PlanWalk(q.Origin, model, drivers, measured), map[string]func() (scope, error){}}
	for _, version := range measured {
		all.scopes[keyOf(version.Params)] = sync.OnceValues(func() (scope, error) {
			return f.findVersionScope(askAbout(q, version))
		})
	}
	s, err := all.scopes[keyOf(all.walk.installations[0].choices[0].Params)]()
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
	isOwnFinished := false
	outcomes, note := AskEach(s.installed.walk, func(step Step) (outcome, bool) {
		a, err := s.installed.answerFor(step, q, ask)
		if !step.isStandIn {
			own, errScope := s.installed.scopes[keyOf(step.Version.Params)]()
			isOwnFinished = errScope == nil && !own.inWork
		} else if isOwnFinished && a.BeyondSweep != nil { // no sweep would replace this guess about another job
			return outcome{}, false
		}
		// Another version may stand in for one without results at this size, but never for one that does not fit.
		return outcome{a, err}, !answer.IsRefusal(err, answer.NotCovered, answer.OutsideDomain, answer.UnknownDriver)
	})
	var answers []quotaAnswer
	for _, o := range outcomes {
		if o.err != nil {
			return quotaAnswer{}, o.err
		}
		answers = append(answers, o.answer)
	}
	if len(answers) == 1 {
		return answers[0], nil
	}
	out := combine(answers)
	out.Drivers = largestByDriver(answers)
	out.Notes = lists.AddNew(out.Notes, note)
	return out, nil
}

// outcome is one version's answer, or why it has none.
type outcome struct {
	answer quotaAnswer
	err    error
}

// answerFor returns one version's answer for the drivers that a step needs.
func (all *installedScopes) answerFor(step Step, q answer.Question, ask asker) (quotaAnswer, error) {
	s, err := all.scopes[keyOf(step.Version.Params)]()
	if err != nil {
		return quotaAnswer{}, err
	}
	if s.drivers != nil {
		s.drivers = new(*s.drivers)
		s.drivers.asked = lists.Keep(s.drivers.asked, func(d Driver) bool { return step.NeedsDriver(d.Version) })
	}
	return s.answerForDrivers(askAbout(q, step.Version), ask)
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
			largest.Reserve = max(largest.Reserve, d.Reserve)
		}
		drivers = append(drivers, largest)
	}
	slices.SortFunc(drivers, func(a, b answer.DriverQuota) int { return cmp.Compare(a.Driver, b.Driver) })
	return drivers
}
