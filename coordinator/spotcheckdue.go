package coordinator

import (
	"context"
	"maps"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/jobchange"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// spotCandidate is an agent that could make a spot check for a policy.
type spotCandidate struct {
	agent  proto.AgentInfo
	has    registry.InstalledJob
	margin proto.Bytes
}

// startSpotChecks starts the checks that are due. An unknown copy that cannot be compared with any recording becomes
// a new version without one, once it has lasted for a while.
func (t *jobTerm) startSpotChecks(ctx context.Context, online []proto.AgentInfo) error {
	s := &t.spotChecks
	if s.running == nil {
		s.running = map[spotKey]*runningCheck{}
		s.paused = map[spotKey]time.Time{}
	}
	now := t.now()
	maps.DeleteFunc(s.paused, func(_ spotKey, until time.Time) bool { return now.After(until) })
	firstSeen := s.firstSeen
	s.firstSeen = map[spotKey]time.Time{}
	for key, candidates := range t.findDueSpotChecks(online) {
		if t.startSpotCheck(key, candidates) {
			continue
		}
		if key.copy == "" {
			s.paused[key] = now.Add(time.Minute) // looking for recordings reads every record
			continue
		}
		s.firstSeen[key] = now
		if since, was := firstSeen[key]; was {
			s.firstSeen[key] = since
		}
		if now.Sub(s.firstSeen[key]) < abandonAfter {
			continue
		}
		if _, err := t.addCopyOf(ctx, candidates[0].agent, candidates[0].has.Workload); err != nil {
			return err
		}
	}
	return nil
}

// startSpotCheck starts a check on the first of these agents for whose GPU model and driver there are recordings.
func (t *jobTerm) startSpotCheck(key spotKey, candidates []spotCandidate) bool {
	poolOf := func(c spotCandidate) proto.Pool { return c.agent.Stack.Pool(c.agent.Origin) }
	for _, inPool := range lists.Group(candidates, poolOf) {
		c := inPool[0]
		if check := jobchange.NewSpotCheck(t.registry.View(), c.agent, c.has, c.margin); check != nil {
			t.spotChecks.running[key] = &runningCheck{SpotCheck: check, agent: c.agent.ID, began: t.now()}
			t.log.Info("starting a spot check", "workload", c.has.Workload.Name, "host", c.agent.Host)
			return true
		}
	}
	return false
}

// findDueSpotChecks returns the checks that are neither running nor paused, with the agents that could make them.
func (t *jobTerm) findDueSpotChecks(online []proto.AgentInfo) map[spotKey][]spotCandidate {
	view := t.registry.View()
	able := lists.Keep(online, func(a proto.AgentInfo) bool {
		return a.WatchesJobs && inventory.WhyNotRunning(a) == ""
	})
	if len(able) == 0 {
		return nil
	}
	due := map[spotKey][]spotCandidate{}
	for _, policy := range t.spotChecks.policies.InForce(view) {
		w := rollout.WorkloadOf(view, view.Sweeps[policy.Sweep.ID])
		for _, a := range able {
			if !policy.Covers(a.Origin, a.Stack.GPU) {
				continue
			}
			has := jobchange.Installed(view, a, w)
			key, isDue := findSpotCheck(view, policy, has, t.now())
			_, isPaused := t.spotChecks.paused[key]
			isFree := !isPaused && t.spotChecks.running[key] == nil
			if isDue && isFree && jobchange.HasAnswered(view, a, has.Workload) {
				due[key] = append(due[key], spotCandidate{a, has, policy.Margin})
			}
		}
	}
	return due
}

// findSpotCheck returns the check that a policy asks of an agent with this job, if it asks for one: for an unknown
// copy, for results that do not say what they ran, and when its interval is over.
func findSpotCheck(v registry.View, policy rollout.Policy, has registry.InstalledJob, now time.Time) (spotKey, bool) {
	key := spotKey{job: has.Workload.JobID(policy.Origin), version: has.Workload.JobVersion()}
	job := v.Jobs.Known[key.job]
	interval := time.Duration(policy.SpotCheckSeconds) * time.Second
	switch has.Status {
	case registry.JobChanged:
		return spotKey{job: key.job, copy: has.State.Copy}, !jobchange.HasChangedTooOften(job, now)
	case registry.JobKnown:
		return key, interval > 0 && now.Sub(jobchange.LastChecked(job, key.version)) >= interval
	case registry.JobUnreported:
		return key, job == nil
	}
	return key, false
}
