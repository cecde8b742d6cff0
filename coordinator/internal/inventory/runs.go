package inventory

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// MaxRuns is the most runs that one check makes on a GPU.
const MaxRuns = 6

// These are how long a rollout policy waits before it repeats a check that could not
// be completed, and one that found memory in use, which often passes by itself.
const (
	retryAfter         = time.Hour
	retryOccupiedAfter = 6 * time.Hour
)

// IsDue reports whether a GPU should be checked without being asked. Any GPU is if a change has outdated its check,
// so that a known difference is not forgotten, or if its agent could not run the last one.
// One that a rollout policy covers also is if it is new, and to repeat a check.
func (m *Verdict) IsDue(covered bool, now time.Time) bool {
	c := m.gpu.Check
	switch {
	case c.IsRunning():
		return false
	case c == nil || len(c.Cells) == 0 && m.gpu.Previous == nil:
		return covered
	case !m.gpu.IsCurrent(c), m.readings == nil && c.Problem == "", blamesAgent(c.Problem):
		return true
	case c.Problem != "":
		return covered && now.Sub(c.Ended) > retryAfter
	}
	return covered && m.has(proto.ReadingOccupied) && now.Sub(c.Ended) > retryOccupiedAfter
}

// A stored check has only these words to say that its agent took no work, so they can never change.
const (
	agentWentOffline = "its agent went offline"
	agentIs          = "its agent is "
)

// blamesAgent reports whether a check was given up only because its agent took no work.
func blamesAgent(problem string) bool {
	return problem == agentWentOffline || strings.HasPrefix(problem, agentIs)
}

// WhyNotRunning says why an agent would not run a check's task now, or returns "".
func WhyNotRunning(a proto.AgentInfo) string {
	isSetAside := a.State == proto.AgentWaiting && a.Cause == proto.StopSetAside
	switch {
	case a.ID == "":
		return agentWentOffline
	case a.State == proto.AgentIdle || a.State == proto.AgentBusy || isSetAside:
		return ""
	}
	return agentIs + fmt.Sprintf("%s (%.300s)", a.State, cmp.Or(a.Reason, "no reason given"))
}

// Probe is a run that a check asks for.
type Probe struct {
	registry.CheckedCell
	Quota proto.Bytes
}

// NextRun returns the next run of a GPU's check. If there is none, it returns nil, and says
// why if the check is incomplete.
func NextRun(gpu *registry.GPU) (next *Probe, problem string) {
	check := gpu.Check
	switch {
	case !gpu.IsCurrent(check):
		return nil, "its driver, torch or memory changed during the check"
	case len(check.Cells) == 0:
		return nil, "no cell that its agent can run is certified for this model and driver under an allocator quota: " +
			"submit a matrix that tests its cells, and check again"
	}
	var needed, extra []Probe
	for _, c := range check.Cells {
		at, below := countRuns(check, c.ID, c.Boundary), countRuns(check, c.ID, c.Boundary-c.Cell.Step)
		switch {
		case at.decided() == 0:
			needed, problem = append(needed, Probe{c, c.Boundary}), cmp.Or(problem, at.problem())
		case at.passed > 0 && below.decided() == 0:
			needed, problem = append(needed, Probe{c, c.Boundary - c.Cell.Step}), cmp.Or(problem, below.problem())
		case at.passed == 0 && at.failed == 1: // a surprise counts only if it happens twice
			extra = append(extra, Probe{c, c.Boundary})
		case below.failed == 0 && below.passed == 1:
			extra = append(extra, Probe{c, c.Boundary - c.Cell.Step})
		case at.passed == 0: // a run with room to pass shows how much more it takes
			roomy := min(2*c.Boundary, check.Card.Total).RoundDown(c.Cell.Step)
			if t := countRuns(check, c.ID, roomy); roomy > c.Boundary && t.decided()+t.undecided == 0 {
				extra = append(extra, Probe{c, roomy})
			}
		}
	}
	switch wanted := append(needed, extra...); {
	case problem != "" || len(wanted) == 0:
		return nil, problem
	case len(check.Runs) < MaxRuns:
		return &wanted[0], ""
	case len(needed) > 0:
		return nil, "too many of its runs neither passed nor ran out of memory"
	}
	return nil, ""
}

// tally counts the runs of one cell under one quota.
type tally struct {
	passed, failed, undecided int
	lastUndecided             registry.CheckedRun
}

func (t tally) decided() int { return t.passed + t.failed }

func (t tally) problem() string {
	if t.undecided < 2 {
		return ""
	}
	return fmt.Sprintf("a cell that is certified for this model ended twice as %s: %s", t.lastUndecided.Outcome, t.lastUndecided.Why)
}

func countRuns(check *registry.GPUCheck, id proto.CellID, quota proto.Bytes) (t tally) {
	for _, run := range check.Runs {
		switch {
		case run.Cell != id || run.Quota != quota:
		case run.Outcome.Verdict() == proto.VerdictPass:
			t.passed++
		case run.Outcome == proto.OutcomeOOMQuota: // a card that is full says nothing about the boundary
			t.failed++
		default:
			t.undecided, t.lastUndecided = t.undecided+1, run
		}
	}
	return t
}

// taskPrefix begins the id of a check's task, which is c-CELL-NUMBER. NUMBER counts the check's earlier runs.
const taskPrefix = "c-"

// Task returns the task for the next run of a GPU's check. GPUs at the same point of the same check get equal tasks.
func (p Probe) Task(gpu *registry.GPU, timeoutSeconds int) proto.Task {
	return proto.Task{ID: proto.TaskID(fmt.Sprintf("%s%s-%d", taskPrefix, p.ID, len(gpu.Check.Runs))), Protocol: proto.Version,
		Fence: proto.Fence(gpu.Check.Index), Attempt: 1, Kind: proto.TaskProbe, Origin: gpu.Origin, CellID: p.ID, Cell: p.Cell,
		Quota: p.Quota, TimeoutSeconds: timeoutSeconds}
}

// IsCheckTask reports whether a task belongs to the check of a GPU.
func IsCheckTask(id proto.TaskID) bool { return strings.HasPrefix(string(id), taskPrefix) }

// AddRun returns what a result adds to its GPU's check, or false if that check is not waiting for it.
func AddRun(v registry.View, r proto.Result) (registry.AddRun, bool) {
	gpu := v.Inventory.GPUs[r.Agent]
	if gpu == nil || !gpu.Check.IsRunning() || gpu.Check.Index != uint64(r.Fence) || poolOf(r.Origin, r.Stack) != poolOf(gpu.Origin, gpu.Stack) {
		return registry.AddRun{}, false
	}
	number := len(gpu.Check.Runs)
	next, _ := NextRun(gpu)
	if next == nil || next.Quota != r.Quota || next.ID != r.CellID || !strings.HasSuffix(string(r.Task), "-"+strconv.Itoa(number)) {
		return registry.AddRun{}, false
	}
	run := readMeters(r.Evidence.Meters)
	run.Cell, run.Quota, run.Outcome, run.Torch = r.CellID, r.Quota, r.Outcome, r.Stack.Torch
	run.BaselineContext = contextOf(next.Cell, r.Evidence.Meters)
	if r.Outcome.Verdict() != proto.VerdictPass && r.Outcome != proto.OutcomeOOMQuota {
		run.Why = fmt.Sprintf("%.300s", r.Why)
	}
	return registry.AddRun{GPU: r.Agent, Index: gpu.Check.Index, Number: number, Run: run}, true
}

func readMeters(m proto.Meters) (run registry.CheckedRun) {
	run.Context, _ = m.OutsideAllocator()
	if m.PeakAllocated != nil {
		run.Allocated = *m.PeakAllocated
	}
	if m.DeviceTotal != nil && m.DeviceFreeBefore != nil {
		run.Occupied = max(0, *m.DeviceTotal-*m.DeviceFreeBefore)
	}
	return run
}
