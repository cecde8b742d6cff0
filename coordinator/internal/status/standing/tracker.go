// Package standing decides each matrix's standing, with which the screens and pages about it start. For that it finds
// the sweeps whose answers are out of date or miss a GPU of their target, and the cells that would bring them back.
// `cluster status`, a rollout's report and `matrix submit --remeasure` all use its Plan, so they cannot disagree. It
// does no I/O, and stores nothing.
//
// Screens and pages only print the standing. That costs each of them one more request, and a rollout's report has to
// say when it is on an earlier change than the standing above it.
//
// Whether a sweep is behind is decided by the warnings of its quotas and formulas for all drivers, as it is for
// `trusted` (doubts.go). Its cells only say why, and what is left to run (cells.go, outdated.go).
//
// Start reading at Tracker.Plan, then judge.judgeJob.
package standing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fleet is what a plan is made from.
type Fleet struct {
	View registry.View
	// Agents are all GPUs that the fleet knows, online or not.
	Agents []proto.AgentInfo
	// Index is that of the fleet's answers. It must not be nil.
	Index *recommend.Index
	// Missing, if set, lists the groups of a view that lack a formula. It tells which jobs wait for a fit.
	Missing func(registry.View) []proto.MissingFormula
	// Stop, if set, ends the work early once it returns true. The next plan goes on with it.
	Stop func() bool
	// IsOthers, if set, picks the matrices of other teams than the one that asks. As with dismissed ones, the plan has
	// only those of their cells that the rest need.
	IsOthers func(origin proto.Origin, name string) bool
}

// Tracker judges each job again only if its cells or formulas, or the GPUs, have changed. So a plan costs next to
// nothing while the fleet is at rest. The zero value is ready, and safe for concurrent use.
type Tracker struct {
	mu sync.Mutex // guards the rest
	// view and state are those of the last call. plan is its result, unless it was stopped.
	view     registry.View
	state    fleetState
	plan     *Plan
	jobs     map[jobKey]*job
	requests requests
}

// fleetState has all that every job's verdicts depend on.
type fleetState struct {
	restored, removed, inventory, jobs uint64
	cancelledSweeps                    int
	agents                             string
}

// jobKey names the cells that share their tables of facts. Those differ in GPU model, driver and version of the job.
type jobKey struct {
	// id is that of the workload without its version.
	id         proto.JobID
	chunkSize  int
	programEnv string
}

func jobKeyOf(origin proto.Origin, g proto.Group) jobKey {
	env := facts.KeyOf(proto.Cell{Env: g.Env}.ProgramEnv())
	return jobKey{g.Workload.WithoutVersion().JobID(origin), g.ChunkSize, env}
}

// haveOneJob is true only for records with the same jobKey.
func haveOneJob(a, b *registry.Record) bool {
	isSameWorkload := a.Key.Origin == b.Key.Origin && a.Cell.Workload.Equal(b.Cell.Workload)
	return isSameWorkload && a.Cell.ChunkSize == b.Cell.ChunkSize && maps.Equal(a.Cell.Env, b.Cell.Env)
}

func (k jobKey) compare(other jobKey) int {
	return cmp.Or(cmp.Compare(k.id, other.id), k.chunkSize-other.chunkSize, cmp.Compare(k.programEnv, other.programEnv))
}

// job has the records with one key, and what was last found out about them.
type job struct {
	key     jobKey
	records map[registry.Key]*registry.Record
	// fitting has the GPU models and drivers for which its formulas are being fitted.
	fitting []pool
	// hasWithheld says that one of its runs has looked up a variable in vain.
	hasWithheld bool
	// wishes are those of the last judgement. isJudged says that there was one, and isCurrent that it still holds.
	wishes              []*wish
	isJudged, isCurrent bool
}

// Plan returns what is behind, and what to do about it. Nobody may change it.
func (t *Tracker) Plan(f Fleet) *Plan {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.followLocked(f) {
		t.plan = nil
	}
	if t.plan != nil && f.IsOthers == nil {
		return t.plan
	}
	jobs := slices.SortedFunc(maps.Values(t.jobs), func(a, b *job) int { return a.key.compare(b.key) })
	judge := newJudge(f, &t.requests)
	for _, j := range jobs {
		if j.isCurrent || judge.isStopped() {
			continue
		}
		wishes := judge.judgeJob(j)
		if !judge.isStopped() { // or its replays may have been cut short
			j.wishes = wishes
			j.isJudged = true
			j.isCurrent = true
		}
	}
	plan := judge.makePlan(jobs)
	if !judge.isStopped() && f.IsOthers == nil {
		t.plan = plan
	}
	return plan
}

// followLocked marks the jobs that have to be judged again, and reports whether anything has changed.
func (t *Tracker) followLocked(f Fleet) (hasChanged bool) {
	view := f.View
	if t.jobs == nil || view.Restored != t.view.Restored {
		t.view = registry.View{}
		t.jobs = map[jobKey]*job{}
		t.requests = requests{}
	}
	if !registry.Same(view.Sweeps, t.view.Sweeps) {
		t.requests.follow(view)
		t.markWithheldLocked()
		hasChanged = true
	}
	if state := describeState(f, t.requests.cancelled); state != t.state {
		t.state = state
		for _, j := range t.jobs {
			j.isCurrent = false
		}
		hasChanged = true
	}
	var last *registry.Record
	var key jobKey
	for before, after := range view.Records.Since(t.view.Records) {
		r := cmp.Or(after, before)
		if last == nil || !haveOneJob(r, last) { // a key for each cell would take most of the time
			last = r
			key = jobKeyOf(r.Key.Origin, r.Group())
		}
		t.replaceLocked(key, r, after)
		hasChanged = true
	}
	if !registry.Same(view.Coefficients, t.view.Coefficients) {
		t.markRefittedLocked(view, t.view)
		t.markRefittedLocked(t.view, view)
		hasChanged = true
	}
	if f.Missing != nil && view.AppliedIndex != t.view.AppliedIndex {
		hasChanged = t.followFitsLocked(f.Missing(view)) || hasChanged
	}
	t.view = view
	return hasChanged
}

// followFitsLocked notes which jobs wait for a fit, and reports whether that has changed for any.
func (t *Tracker) followFitsLocked(missing []proto.MissingFormula) (hasChanged bool) {
	fitting := map[jobKey][]pool{}
	for _, m := range missing {
		if m.Reason == proto.MissingFitting {
			key := jobKeyOf(m.Origin, m.Group)
			fitting[key] = lists.AddNew(fitting[key], pool{m.Group.GPU, m.Group.Driver})
		}
	}
	for key, j := range t.jobs {
		if !slices.Equal(j.fitting, fitting[key]) {
			j.fitting = fitting[key]
			j.isCurrent = false
			hasChanged = true
		}
	}
	return hasChanged
}

// replaceLocked files the new state of a record, which is nil if it is gone.
func (t *Tracker) replaceLocked(key jobKey, r, now *registry.Record) {
	j := t.jobs[key]
	if j == nil {
		j = &job{key: key, records: map[registry.Key]*registry.Record{}}
		t.jobs[key] = j
	}
	j.isCurrent = false
	j.records[r.Key] = now
	if now == nil {
		delete(j.records, r.Key)
	} else if !j.hasWithheld && len(now.Habits().ListWithheldSettings()) > 0 {
		j.hasWithheld = true
		t.markWithheldLocked()
	}
	if len(j.records) == 0 {
		delete(t.jobs, key)
	}
}

// markWithheldLocked marks the jobs that have looked up variables in vain. Whether those are ignored also depends on
// matrices with other parameters or variables, which have other keys.
func (t *Tracker) markWithheldLocked() {
	for _, j := range t.jobs {
		j.isCurrent = j.isCurrent && !j.hasWithheld
	}
}

// markRefittedLocked marks the jobs with formulas that one view has, and another has not.
func (t *Tracker) markRefittedLocked(view, other registry.View) {
	for key, set := range view.Coefficients {
		if other.Coefficients[key] == set || len(set.Models) == 0 {
			continue
		}
		if j := t.jobs[jobKeyOf(key.Origin, set.Models[0].Group)]; j != nil {
			j.isCurrent = false
		}
	}
}

func describeState(f Fleet, cancelledSweeps int) fleetState {
	var agents strings.Builder
	for _, a := range f.Agents {
		check := cmp.Or(a.Check, &proto.GPUCheck{})
		fmt.Fprintln(&agents, a.ID, a.Stack, jobchange.TakesCells(a), a.QuotaKinds, check.Verdict, check.SetAside)
	}
	return fleetState{
		restored:        f.View.Restored,
		removed:         f.View.Removed,
		inventory:       f.View.Inventory.Index,
		jobs:            f.View.Jobs.Index,
		cancelledSweeps: cancelledSweeps,
		agents:          agents.String(),
	}
}
