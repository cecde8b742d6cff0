package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/inventory"
	"github.com/oomfleet/oomfleet/internal/jobchange"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// spotTaskPrefix begins the ids of spot checks' tasks, which belong to no record.
	spotTaskPrefix = "spot-"
	// spotCheckPause is how long a spot check that came to nothing is not tried again.
	spotCheckPause = 15 * time.Minute
)

// spotKey names what a spot check is about: an unknown copy, or else a version.
type spotKey struct {
	job     proto.JobID
	copy    proto.CopyID
	version string
}

// runningCheck is a spot check with the agent that makes it, and its present run.
type runningCheck struct {
	*jobchange.SpotCheck
	agent proto.AgentID
	began time.Time
	runs  int
	// task is nil between two runs. asked is when it was first asked for.
	task  *proto.Task
	asked time.Time
}

// spotChecks are those of one term. A new leader starts them again.
type spotChecks struct {
	running map[spotKey]*runningCheck
	// paused has the time until which a check is not started.
	paused map[spotKey]time.Time
	// firstSeen has the time since which an unknown copy has had nothing to be compared with.
	firstSeen map[spotKey]time.Time
	policies  rollout.Policies
}

func (s *spotChecks) isChecking(job proto.JobID) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(s.running)), func(key spotKey) bool { return key.job == job })
}

// spotResults hands the results of spot checks from the intake to the leader's loop.
type spotResults struct {
	mu     sync.Mutex // guards byTask
	byTask map[proto.TaskID]proto.Result
}

func isSpotCheck(task proto.TaskID) bool { return strings.HasPrefix(string(task), spotTaskPrefix) }

func (s *spotResults) put(r proto.Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byTask == nil {
		s.byTask = map[proto.TaskID]proto.Result{}
	}
	s.byTask[r.Task] = r
}

func (s *spotResults) takeAll() map[proto.TaskID]proto.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.byTask
	s.byTask = nil
	return all
}

// advanceSpotChecks starts the spot checks that the policies call for, asks for their next runs, and stores what they
// have found.
func (t *jobTerm) advanceSpotChecks(ctx context.Context, online []proto.AgentInfo) error {
	if err := t.startSpotChecks(ctx, online); err != nil {
		return err
	}
	results := t.spotResults.takeAll()
	if len(t.spotChecks.running) == 0 {
		return nil
	}
	agents := indexAgents(online)
	for key, check := range t.spotChecks.running {
		if check.task != nil && results[check.task.ID].Agent == check.agent {
			check.Add(results[check.task.ID])
			check.task = nil
		}
		if err := t.advanceSpotCheck(ctx, key, agents[check.agent]); err != nil {
			return err
		}
	}
	return nil
}

// advanceSpotCheck takes one check a step further. The agent is zero if it is offline.
func (t *jobTerm) advanceSpotCheck(ctx context.Context, key spotKey, a proto.AgentInfo) error {
	check := t.spotChecks.running[key]
	view := t.registry.View()
	has := jobchange.Installed(view, a, check.Workload)
	finding, cell := check.Next()
	wasSubmitted := key.copy != "" && view.Jobs.Known[key.job].Copy(key.copy) != nil
	switch {
	case wasSubmitted:
		delete(t.spotChecks.running, key)
	case finding == jobchange.Same || finding == jobchange.Different:
		return t.concludeSpotCheck(ctx, key, finding, view.Jobs.DescribeChange(a.Origin, check.Workload, has))
	case inventory.WhyNotRunning(a) != "" || has.State.Copy != check.State.Copy: // another agent may take over
		delete(t.spotChecks.running, key)
	case finding == jobchange.Failed:
		t.pauseSpotCheck(key, "its runs crashed or were disturbed; the agent's log has their errors")
	default:
		t.askForSpotRun(ctx, key, a, cell)
	}
	return nil
}

func (t *jobTerm) askForSpotRun(ctx context.Context, key spotKey, a proto.AgentInfo, cell proto.Cell) {
	check := t.spotChecks.running[key]
	now := t.now()
	if check.task == nil {
		check.runs++
		name := proto.ShortDigest(fmt.Appendf(nil, "%v %d", key, check.began.UnixNano()))
		check.asked = now
		check.task = &proto.Task{
			ID:       proto.TaskID(fmt.Sprintf("%s%s-%d", spotTaskPrefix, name, check.runs)),
			Protocol: proto.Version, Fence: proto.Fence(t.registry.View().AppliedIndex), Attempt: 1,
			Kind: proto.TaskRecord, Origin: check.Origin, CellID: cell.ID(), Cell: cell,
			TimeoutSeconds: plan.TimeoutSeconds(cell), SpotCheck: true,
		}
	}
	task := *check.task
	// The agent first ends the run that it has, and may then take minutes to import upgraded libraries.
	if now.Sub(check.asked) > 2*time.Duration(task.TimeoutSeconds)*time.Second+checkPatience {
		t.pauseSpotCheck(key, "its agent reported no result")
	} else if a.Task != task.ID {
		run := proto.DirectRun{Task: task, Agents: []proto.AgentID{a.ID}}
		t.tell(ctx, map[proto.Pool]proto.Control{task.Pool(): {Runs: []proto.DirectRun{run}}})
	}
}

func (t *jobTerm) pauseSpotCheck(key spotKey, why string) {
	check := t.spotChecks.running[key]
	t.log.Warn("a spot check came to nothing, and is tried again later",
		"workload", check.Workload.Name, "agent", check.agent, "why", why)
	delete(t.spotChecks.running, key)
	t.spotChecks.paused[key] = t.now().Add(spotCheckPause)
}

func (t *jobTerm) concludeSpotCheck(ctx context.Context, key spotKey, finding jobchange.Finding, changed string) error {
	check := t.spotChecks.running[key]
	stored, err := t.putJob(ctx, check.Conclude(t.registry.View(), finding, t.now().UTC()))
	if !stored {
		return err
	}
	delete(t.spotChecks.running, key)
	log := t.log.With("workload", check.Workload.Name, "agent", check.agent, "runs", check.runs)
	if key.copy != "" {
		log = log.With("changed", changed)
	}
	if finding == jobchange.Same {
		log.Info("a spot check found the same allocations, so the results stand")
	} else {
		log.Info("a spot check found other allocations, so the job is measured again")
	}
	return nil
}
