package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// checkPatience is how long a check waits for an agent that is offline or takes no work. It allows for a restart.
	checkPatience = time.Minute
	// fewChecks is up to how many running checks get their next run at once. Every agent of a pool hears
	// every message, so more than these get theirs together, at the next audit.
	fewChecks = 64
)

// CheckGPUs starts a check on each of these agents' GPUs; one that is being checked keeps that check. It fails with ErrUnknownAgent
// if one is not online, with ErrAgentsUnknown, and as Registry.Propose does.
func (c *Coordinator) CheckGPUs(ctx context.Context, ids []proto.AgentID) error {
	online, err := c.onlineByID(ctx)
	if err != nil {
		return err
	}
	var agents []proto.AgentInfo
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		a, ok := online[id]
		if !ok {
			return fmt.Errorf("check %q: %w", id, ErrUnknownAgent)
		}
		agents = append(agents, a)
	}
	view := c.registry.View()
	return c.updateInventory(ctx, registry.UpdateInventory{Seen: inventory.Sightings(view, agents, c.now().UTC()), Start: inventory.StartChecks(view, agents, false)})
}

// startDueChecks starts the checks that nobody has to ask for.
func (t *gpuTerm) startDueChecks(ctx context.Context, verdicts inventory.Verdicts, online []proto.AgentInfo) error {
	view, now := t.registry.View(), t.now()
	due := lists.Keep(online, func(a proto.AgentInfo) bool {
		m := verdicts[a.ID]
		return m != nil && inventory.WhyNotRunning(a) == "" && m.IsDue(t.policies.Covers(view, a.Origin, a.Stack.GPU), now)
	})
	if len(due) == 0 {
		return nil
	}
	starts := inventory.StartChecks(view, due, true)
	if len(starts) == 0 {
		return nil
	}
	return t.updateInventory(ctx, registry.UpdateInventory{Start: starts})
}

// checkProgress is how a check's present run is going.
type checkProgress struct {
	task proto.Task
	// asked is when the run was first asked for in this term, and busy when its agent was last seen at work.
	asked, busy time.Time
}

// advanceChecks asks for the next run of each check, and ends the checks that are complete or make no progress.
// After an audit it asks again for all runs that have not begun, since nothing keeps a message to the agents.
func (t *gpuTerm) advanceChecks(ctx context.Context, online []proto.AgentInfo, audited bool) error {
	view := t.registry.View()
	if !audited && (view.Inventory.Index == t.advanced || len(t.checks) > fewChecks) {
		return nil
	}
	t.advanced = view.Inventory.Index
	var agents map[proto.AgentID]proto.AgentInfo
	var ends []registry.EndCheck
	var runs []proto.DirectRun
	before, now := t.checks, t.now()
	t.checks = map[proto.AgentID]*checkProgress{}
	for _, id := range runningChecks(view) {
		if agents == nil {
			agents = indexAgents(online)
		}
		gpu := view.Inventory.GPUs[id]
		next, problem := inventory.NextRun(gpu)
		if next == nil {
			ends = append(ends, registry.EndCheck{GPU: id, Index: gpu.Check.Index, Problem: problem})
			continue
		}
		task, p := next.Task(gpu, plan.TimeoutSeconds(next.Cell)), before[id]
		task.SpotCheck = isOnTrial(view, gpu, task.Cell.Workload)
		isNew := p == nil || p.task.ID != task.ID || p.task.Fence != task.Fence
		if isNew {
			p = &checkProgress{task, now, now}
		}
		if t.checks[id] = p; audited {
			problem = p.whyStuck(agents[id], now)
		}
		switch {
		case problem != "":
			ends = append(ends, registry.EndCheck{GPU: id, Index: gpu.Check.Index, Problem: problem})
		case isNew || audited && agents[id].Task != task.ID:
			runs = append(runs, proto.DirectRun{Task: task, Agents: []proto.AgentID{id}})
		}
	}
	t.tell(ctx, gatherRuns(runs))
	if len(ends) == 0 {
		return nil
	}
	if err := t.updateInventory(ctx, registry.UpdateInventory{End: ends}); err != nil || audited {
		return err
	}
	view = t.registry.View() // whoever waited for the verdicts asks for quotas next, before the next audit
	return t.storeIncreases(ctx, inventory.Judge(view).FindIncreases(view))
}

// isOnTrial reports whether a spot check has a GPU's agent run its copy of a job under another version, although the
// copy has w's. The agent would then refuse w's cells.
func isOnTrial(v registry.View, gpu *registry.GPU, w proto.Workload) bool {
	has := v.JobOn(gpu.ID, w)
	trial := jobchange.FindTrialOn(v, gpu.Stack.Pool(gpu.Origin), w.JobID(gpu.Origin), has.State.Copy)
	return trial != "" && has.Status == registry.JobKnown && has.Workload.Equal(w)
}

func runningChecks(v registry.View) (ids []proto.AgentID) {
	for _, gpu := range v.Inventory.GPUs {
		if gpu.Check.IsRunning() {
			ids = append(ids, gpu.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// whyStuck says why a check should be given up, or returns "".
func (p *checkProgress) whyStuck(a proto.AgentInfo, now time.Time) string {
	if a.State == proto.AgentBusy {
		p.busy = now
	}
	// The agent first finishes the run that it has.
	longest := 2*time.Duration(p.task.TimeoutSeconds)*time.Second + checkPatience
	switch {
	case now.Sub(p.busy) > checkPatience:
		return cmp.Or(inventory.WhyNotRunning(a), "its agent reported no result; if that happens again, see whether its NATS credentials allow control messages")
	case now.Sub(p.asked) > longest:
		return fmt.Sprintf("its agent was busy for over %s", longest)
	}
	return ""
}

// gatherRuns returns one message for each pool, given a run for each agent. Agents with the same task share one copy of it.
func gatherRuns(runs []proto.DirectRun) map[proto.Pool]proto.Control {
	orders := map[proto.Pool]proto.Control{}
	keyOf := func(r proto.DirectRun) [5]any {
		return [5]any{r.Task.ID, r.Task.Fence, r.Task.Quota, r.Task.Pool(), r.Task.SpotCheck}
	}
	for _, alike := range lists.Group(runs, keyOf) {
		run, pool := proto.DirectRun{Task: alike[0].Task}, alike[0].Task.Pool()
		for _, r := range alike {
			run.Agents = append(run.Agents, r.Agents...)
		}
		orders[pool] = proto.Control{Runs: append(orders[pool].Runs, run)}
	}
	return orders
}

// commitCheckRun adds a result to its GPU's check, if that is waiting for it.
func (c *Coordinator) commitCheckRun(ctx context.Context, result proto.Result) error {
	add, wanted := inventory.AddRun(c.registry.View(), result)
	if !wanted {
		c.metrics.late.Inc()
		return nil
	}
	return c.updateInventory(ctx, registry.UpdateInventory{Runs: []registry.AddRun{add}})
}
