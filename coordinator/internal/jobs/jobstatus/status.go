// Package jobstatus says where each change of a job stands: what the fleet is doing about it, what it is to do next,
// or why it does nothing. It is pure. The leader starts the spot checks that it calls for, and the findings, `cluster
// status` and the web UI show the same statuses, so that they cannot disagree.
// It does the same for the sizes at which jobs have reported trouble.
//
// Start reading at List, then ListInquiries.
package jobstatus

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// startPatience is how long a spot check or a sweep may take to start before somebody should look.
	startPatience = 2 * time.Minute
	// A spot check that has failed is tried again after firstRetry, and each time twice as late, up to longestRetry.
	// No file shows that a missing package has been installed.
	firstRetry   = 2 * time.Minute
	longestRetry = 2 * time.Hour
)

// Activity is what the fleet is doing about a deployment.
type Activity int

const (
	// Idle means that there is nothing to do, or that an Obstacle is in the way.
	Idle Activity = iota
	// Starting means that a spot check or a sweep is about to start.
	Starting
	// Checking means that a spot check runs.
	Checking
	// Sweeping means that the cells of the deployment's version are being measured.
	Sweeping
)

// Obstacle is why the fleet cannot find out what a changed job needs.
type Obstacle int

const (
	// NoObstacle is the zero value.
	NoObstacle Obstacle = iota
	// NeedsSubmission means that no policy measures the cells, or that an operator has cancelled that.
	NeedsSubmission
	// Crashes means that the job's runs fail. Status.Why quotes one.
	Crashes
	// CheckLimit means that the job has had jobchange.MaxChecksPerDay.
	CheckLimit
	// NoAgent means that no agent with this copy takes work.
	NoAgent
	// PolicyBlocked means that the policy cannot start its sweep. Status.Why has the reason.
	PolicyBlocked
)

// Status is where one deployment of a job stands.
type Status struct {
	jobchange.Deployment
	// Variant has the parameters that tell the job from others of its workload. It is empty if there are none.
	Variant string
	// Matrix is the name of the matrix to submit, and Changed names the files and packages. That is empty unless
	// answers warn.
	Matrix  string
	Changed string
	// Policy is the rollout policy that covers the deployment, or nil.
	Policy *rollout.Policy
	// Check is the running or else the last spot check of the copy, or nil.
	Check    *registry.SpotCheck
	Activity Activity
	// Done and Total count the cells of the spot check or the sweep.
	Done, Total int
	Obstacle    Obstacle
	Why         string
	// Undigested counts the results that do not say which files they come from.
	Undigested int
	// Due is the spot check to start now, or nil.
	Due *jobchange.Order
	// NeedsVersion says that a policy is to sweep the copy, since there is nothing to compare it with.
	NeedsVersion bool
}

// Fleet is what statuses are made from.
type Fleet struct {
	Survey   *jobchange.Survey
	Policies *rollout.Policies
	// Online are the agents that are announced now.
	Online []proto.AgentInfo
	Now    time.Time
}

// List returns the status of each deployment that has a matrix's results or a policy.
func List(f Fleet) (all []Status) {
	view := f.Survey.View()
	blocked := sync.OnceValue(func() []rollout.Blocked { return f.Policies.Blocked(view, f.Online, f.Now) })
	online := map[proto.AgentID]proto.AgentInfo{}
	for _, a := range f.Online {
		online[a.ID] = a
	}
	misses := lists.Keep(view.ListReportSweeps(), func(s *registry.Sweep) bool { return s.Reported.Missed })
	deployments := withoutReplacedCommands(f.Survey.List())
	names := variant.NamesOf(deployments, func(d jobchange.Deployment) proto.Workload { return d.Workload })
	policies := listPolicies(view, f.Policies)
	for _, d := range deployments {
		j := judge{Fleet: f, view: view, blocked: blocked, Status: Status{Deployment: d, Check: d.LastCheck(view)}}
		j.miss = findUncheckedMiss(view, d, misses)
		j.Variant = names.Name(d.Workload)
		j.policies = findPolicies(policies, d)
		if len(d.Unswept)+len(j.policies) == 0 && areOnlyAskedFor(view, d.Own) {
			continue
		}
		for _, gpu := range d.GPUs {
			if a, isOnline := online[gpu.ID]; isOnline {
				j.agents = append(j.agents, a)
			}
		}
		all = append(all, j.decide())
	}
	return all
}

// judge makes the status of one deployment.
type judge struct {
	Fleet
	Status
	view    registry.View
	blocked func() []rollout.Blocked
	// policies are all that cover the deployment, and agents those of its GPUs that are online.
	policies []rollout.Policy
	agents   []proto.AgentInfo
	// miss is the sweep of a reported size that needed more, if no spot check has followed it yet.
	miss *registry.Sweep
}

func (j *judge) decide() Status {
	if len(j.policies) > 0 {
		j.Policy = &j.policies[0]
	}
	undigested := j.Survey.FindUndigested(j.Deployment, j.agents)
	j.Matrix = j.findMatrix(undigested)
	j.Undigested = len(undigested)
	isNew := j.Deployment.Status == registry.JobChanged
	if isNew || j.HasDoubts() {
		j.Changed = j.Survey.DescribeChange(j.Deployment, j.findOtherVersion())
	}
	switch {
	case j.Check.IsRunning():
		j.followCheck()
	case !isNew && j.InWork() > 0:
		j.followSweep()
	case isNew || len(j.Unchecked) > 0:
		j.checkCopy()
	case j.HasDoubts():
		j.awaitSweep()
	case j.miss != nil:
		j.order(registry.SpotCheckForReport, j.Survey.ListTargets(j.Deployment, j.Own))
	case len(undigested) > 0:
		j.checkUndigested(undigested)
	case j.isIntervalOver():
		j.order(registry.SpotCheckForInterval, j.Survey.ListTargets(j.Deployment, j.Own))
	}
	if j.Obstacle != NoObstacle && len(j.agents) == 0 { // nothing else can be done for these hosts
		j.Obstacle = NoAgent
	}
	return j.Status
}

// findMatrix returns the name of the matrix whose submission would help most.
func (j *judge) findMatrix(undigested []*registry.Record) string {
	cells := slices.Concat(j.Unchecked, j.Crashed, undigested)
	switch {
	case len(j.Unswept) > 0:
		return j.Unswept[0].Sweep.Name
	case len(cells) == 0 && j.Policy != nil:
		return j.Policy.Sweep.Name
	}
	for _, r := range append(cells, j.Own...) {
		for _, id := range slices.Backward(r.Sweeps) {
			if sweep := j.view.Sweeps[id]; !sweep.IsForReport() {
				return sweep.Name
			}
		}
	}
	return "of " + j.Workload.Name // only reported sizes have run under this torch
}

// findOtherVersion returns the version of the job that was swept instead of the deployment's.
func (j *judge) findOtherVersion() proto.Workload {
	if len(j.Unswept) == 0 {
		return j.Workload
	}
	return j.Unswept[0].Cells[0].Workload
}

func (j *judge) hasAgent() bool { return slices.ContainsFunc(j.agents, statustext.TakesWork) }

func (j *judge) followCheck() {
	j.Activity = Checking
	j.Done = jobchange.CountRecorded(j.view, j.Check)
	j.Total = j.Check.Cells
	switch {
	case !j.hasAgent():
		j.Obstacle = NoAgent
	case j.Check.Failures > 0 && j.Done == 0: // the finding stays while the same is tried again
		j.Obstacle = Crashes
		j.Why = j.Check.Why
	}
}

func (j *judge) followSweep() {
	isNewVersion := slices.ContainsFunc(j.Own, func(r *registry.Record) bool {
		return r.Settled == nil && r.RecordsItself && r.InForce() == r
	})
	if !isNewVersion && !j.HasDoubts() { // it is a sweep like any other
		return
	}
	j.Activity = Sweeping
	j.Total = len(j.Own)
	j.Done = j.Total - j.InWork()
	if !j.hasAgent() && j.HasDoubts() {
		j.Obstacle = NoAgent
	}
}

// checkCopy has the cells recorded that have not run with the deployment's copy.
func (j *judge) checkCopy() {
	targets := j.Survey.ListTargets(j.Deployment, j.Unchecked)
	switch {
	case j.Policy == nil:
		j.Obstacle = NeedsSubmission
	case len(targets) > 0:
		j.order(registry.SpotCheckForCopy, targets)
	case !j.hasAgent():
		j.Obstacle = NoAgent
	default:
		j.NeedsVersion = j.hasAnswered()
		j.expectStart()
	}
}

// checkUndigested has results recorded again that do not say which files they come from. Without a policy, the
// smallest cell runs once, only so that the agents learn which files to watch.
func (j *judge) checkUndigested(cells []*registry.Record) {
	targets := j.Survey.ListTargets(j.Deployment, cells)
	job := j.view.Jobs.Known[j.JobID()]
	known := job.Copy(j.State.Copy)
	knowsBetter := func(a proto.AgentInfo) bool { return a.WatchRules == proto.WatchRules }
	lacksFiles := known != nil && !known.Parts.HasCurrentRules() && slices.ContainsFunc(j.agents, knowsBetter)
	switch {
	case j.Policy != nil && known != nil:
		j.order(registry.SpotCheckForDigests, targets)
	case job == nil || lacksFiles:
		j.order(registry.SpotCheckForDigests, targets[len(targets)-1:])
	}
}

// isIntervalOver reports whether a policy's rollout.spot_check has passed since the version's cells last ran.
func (j *judge) isIntervalOver() bool {
	intervals := lists.Map(j.policies, func(p rollout.Policy) int { return p.SpotCheckSeconds })
	intervals = slices.DeleteFunc(intervals, func(seconds int) bool { return seconds == 0 })
	known := j.view.Jobs.Known[j.JobID()].Copy(j.State.Copy)
	if len(intervals) == 0 || known == nil {
		return false
	}
	times := []time.Time{known.Added, known.Checked, j.findOldestRecording()}
	for _, check := range j.ListChecks(j.view) {
		isOfVersion := check.Stack == j.Stack && check.Workload.Equal(j.Workload)
		wasCutShort := check.Outcome == registry.SpotCheckFailed || check.Outcome == registry.SpotCheckInterrupted
		if isOfVersion && check.Reason == registry.SpotCheckForInterval && !wasCutShort {
			times = append(times, cmp.Or(check.Ended, j.Now))
		}
	}
	last := slices.MaxFunc(times, time.Time.Compare)
	return j.Now.Sub(last) >= time.Duration(slices.Min(intervals))*time.Second
}

func (j *judge) findOldestRecording() time.Time {
	oldest := j.Now
	for _, r := range j.Own {
		if run := r.Recording(); run != nil && run.AppliedTime.Before(oldest) {
			oldest = run.AppliedTime
		}
	}
	return oldest
}

// order asks for a spot check, unless something is in the way.
func (j *judge) order(reason registry.SpotCheckReason, targets []jobchange.Target) {
	last := cmp.Or(j.Check, &registry.SpotCheck{})
	hasFailed := last.Outcome == registry.SpotCheckFailed && last.Reason == reason
	isPeriodic := reason == registry.SpotCheckForInterval
	isLimited := !isPeriodic && reason != registry.SpotCheckForReport
	switch {
	case last.Outcome == registry.SpotCheckCancelled && last.Reason == reason && isLimited:
		j.Obstacle = NeedsSubmission
	case hasFailed && j.Now.Before(findRetryTime(last)):
	case isLimited && j.HasReachedLimit(j.view, j.Now):
		j.Obstacle = CheckLimit
	case !j.hasAgent():
		j.Obstacle = NoAgent
	default:
		j.Activity = Starting
		j.start(jobchange.Order{Reason: reason, Targets: targets})
	}
	if hasFailed && j.Obstacle != NoAgent {
		j.Obstacle = Crashes
		j.Why = last.Why
	}
}

// start makes an order due once the agents know the job's copies, and the copy's last sweep has been stopped.
func (j *judge) start(order jobchange.Order) {
	isClear := !slices.ContainsFunc(j.ListChecks(j.view), func(check *registry.SpotCheck) bool {
		sweep := j.view.Sweeps[check.Sweep]
		return check.IsFor(j.State.Copy) && sweep != nil && !sweep.Cancelled
	})
	if !isClear || !j.hasAnswered() {
		return
	}
	if j.Policy != nil {
		order.Policy = j.Policy.Sweep.ID
		order.Margin = j.Policy.Margin
	}
	if order.Reason == registry.SpotCheckForReport {
		order.Agent = j.miss.Rollout.Trigger.Agent
	}
	j.Due = &order
}

func findRetryTime(failed *registry.SpotCheck) time.Time {
	const mostDoublings = 10
	return failed.Ended.Add(min(firstRetry<<min(failed.Failures, mostDoublings), longestRetry))
}

// hasAnswered reports whether an agent has compared its files with all copies that the fleet knows.
func (j *judge) hasAnswered() bool {
	return slices.ContainsFunc(j.agents, func(a proto.AgentInfo) bool {
		return a.WatchesJobs && jobchange.HasAnswered(j.view, a, j.Workload)
	})
}

// awaitSweep explains cells that the deployment's version lacks, while nothing measures them.
func (j *judge) awaitSweep() {
	at := slices.IndexFunc(j.Unswept, func(u jobchange.Unswept) bool {
		return slices.ContainsFunc(j.policies, func(p rollout.Policy) bool { return p.Sweep.Name == u.Sweep.Name })
	})
	switch {
	case len(j.Unswept) == 0:
		j.Obstacle = Crashes
		j.Why = j.Crashed[0].Settled.Reason
	case at < 0 && len(j.Own) > 0, j.Policy == nil:
		j.Obstacle = NeedsSubmission
	case !j.hasAgent():
		j.Obstacle = NoAgent
	default:
		j.Matrix = j.Unswept[max(0, at)].Sweep.Name
		j.expectSweep()
	}
}

func (j *judge) expectSweep() {
	for _, b := range j.blocked() {
		isOwnPolicy := slices.ContainsFunc(j.policies, func(p rollout.Policy) bool { return p.Sweep.ID == b.Policy })
		if isOwnPolicy && b.Stack.Pool(j.Origin) == j.Pool() && !b.IsAboutToStart {
			j.Obstacle = PolicyBlocked
			j.Why = b.Reason
			return
		}
	}
	j.expectStart()
}

// expectStart waits a little for a policy's sweep. If that does not come, the operator has to step in.
func (j *judge) expectStart() {
	isRecent := slices.ContainsFunc(j.GPUs, func(gpu *registry.GPU) bool {
		return j.Now.Sub(j.view.Jobs.Agents[gpu.ID].Updated) < startPatience
	})
	if isRecent || j.awaitsOtherJob() {
		j.Activity = Starting
	} else {
		j.Obstacle = NeedsSubmission
	}
}
