package healthcheck

import (
	"context"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// checkWork reports the agents and cells that need a person.
func (c Coordinator) checkWork(ctx context.Context) (report health.Report) {
	view, ok := c.View()
	if !ok {
		return report
	}
	online, err := c.OnlineAgents(ctx)
	known := c.KnownAgents(ctx)
	behind := c.CatchUp(ctx, view)
	report.Findings = slices.Concat(
		health.FailedCells(listFailedCells(view, behind), time.Now()),
		behind.Findings(),
		reportUnmeasuredDrivers(view, behind),
		health.Agents(known),
		reportUnreported(view, known),
	)
	if err != nil {
		// The inventory still knows which GPUs differ or vanished, but not whether an agent is there now.
		return report
	}
	report.Findings = append(report.Findings, c.Limits.StoppedAgents(known, time.Now())...)
	if c.Leads() { // a follower with a wrong clock would blame every agent
		report.Findings = append(report.Findings, c.reportClocks(online)...)
	}
	waiting := reportWaitingCells(view, online)
	if len(waiting) == 0 {
		waiting = reportStalledTasks(view, time.Now())
	}
	report.Findings = append(report.Findings, waiting...)
	return report
}

// reportUnreported leaves out the GPUs that are online, whose reports the leader is about to store.
func reportUnreported(view registry.View, known []proto.AgentInfo) []health.Finding {
	isUnreported := map[proto.AgentID]bool{}
	for _, gpu := range inventory.ListUnreported(view, time.Now()) {
		isUnreported[gpu.ID] = true
	}
	return health.UnreportedGPUs(lists.Keep(known, func(a proto.AgentInfo) bool {
		return isUnreported[a.ID] && (a.State == proto.AgentOffline || a.State == proto.AgentUnknown)
	}))
}

// reportClocks reports the agents whose clock the leader has found to be off. One list of agents cannot tell a slow
// clock from an old announcement.
func (c Coordinator) reportClocks(online []proto.AgentInfo) []health.Finding {
	wrong := lists.Keep(online, func(a proto.AgentInfo) bool { return c.Work.HasWrongClock(a.ID) })
	return health.AgentClocks(wrong, c.ID, time.Now())
}

// reportStalledTasks reports open tasks on a fleet that has had no result for long.
func reportStalledTasks(view registry.View, now time.Time) []health.Finding {
	var tasks int
	var lastResult time.Time
	firstIssued := now
	for _, r := range view.Records.All() {
		tasks += len(r.Open)
		for _, open := range r.Open {
			if open.Issued.Before(firstIssued) {
				firstIssued = open.Issued
			}
		}
		if n := len(r.Runs); n > 0 && r.Runs[n-1].AppliedTime.After(lastResult) {
			lastResult = r.Runs[n-1].AppliedTime
		}
	}
	return health.StalledTasks(tasks, now.Sub(firstIssued), now.Sub(lastResult))
}

// reportWaitingCells reports each GPU model and driver that has open tasks and no agent that takes them.
func reportWaitingCells(view registry.View, online []proto.AgentInfo) (found []health.Finding) {
	cells := map[stack]int{}
	for key, r := range view.Records.All() {
		if r.Settled == nil || len(r.Open) > 0 {
			cells[stack{key.Origin, r.Cell.GPU, r.Cell.Driver}]++
		}
	}
	for s, n := range cells {
		open := []registry.StackCells{{GPU: s.gpu, Driver: s.driver, Cells: n}}
		waits := outage.Unserved(s.origin, open, online)
		for _, wait := range waits {
			// Quarantined agents have their own finding, and those that wait for an idle GPU resume by themselves.
			areAllSetAside := wait.Cause == proto.StopSetAside && len(waits) == 1
			if wait.Reason == proto.WaitNoAgent || areAllSetAside {
				found = append(found, health.New(health.CellsWaiting, s.pool(), wait.Message, wait.Advice).Of(n))
			}
		}
	}
	return found
}
