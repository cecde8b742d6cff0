package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (s *server) checkCluster(ctx context.Context) health.Report {
	cluster, ok := s.Registry.(Cluster)
	if !ok {
		return health.Report{}
	}
	return health.Report{Findings: clusterStatus(s.ID, s.Registry.LeaderID(), cluster.ClusterMembers(ctx)).Findings()}
}

// checkTroubles reports what the leader learned from its work, such as a service that answers but is full.
func (s *server) checkTroubles(context.Context) (report health.Report) {
	if store, ok := s.Sweeps.(interface{ MissingTraces() int }); ok {
		report.Findings = health.MissingTraces(store.MissingTraces())
	}
	troubled, ok := s.Sweeps.(Troubled)
	if !ok {
		return report
	}
	for _, t := range troubled.Troubles() {
		kind := health.StoreDown
		if t.Part == coordinator.PartQueue {
			kind = health.QueueRefuses
			if t.Silent || strings.Contains(t.Message, queue.ErrNoLeader.Error()) {
				kind = health.QueueDown
			}
		}
		wait := t.Wait()
		report.Findings = append(report.Findings, health.New(kind, "", wait.Message, wait.Advice).Because(wait.Detail))
	}
	return report
}

// currentView returns the registry, unless this coordinator is so far behind that it would report old faults.
func (s *server) currentView() (registry.View, bool) {
	view, at := s.look()
	return view, at.Role != roleCatchingUp
}

// checkWork reports the agents and cells that need a person.
func (s *server) checkWork(ctx context.Context) (report health.Report) {
	view, ok := s.currentView()
	if !ok {
		return report
	}
	report.Findings = health.FailedCells(failedCells(view), time.Now())
	outdated := lists.Map(inventory.FindOutdated(view), func(o inventory.Outdated) string { return string(o.Sweep.ID) })
	report.Findings = append(report.Findings, health.OutdatedSweeps(outdated)...)
	report.Findings = append(report.Findings, unmeasuredDrivers(view)...)
	online, err := s.recentAgents(ctx)
	if err != nil {
		// The inventory still knows which GPUs differ or vanished, but not whether an agent would take the work.
		report.Findings = append(report.Findings, health.Agents(s.knownAgents(ctx))...)
		return report
	}
	if s.leads() { // a follower with a wrong clock would blame every agent
		report.Findings = append(report.Findings, health.AgentClocks(online, s.ID, time.Now())...)
	}
	waiting := waitingCells(view, online)
	if len(waiting) == 0 {
		waiting = stalledTasks(view, time.Now())
	}
	report.Findings = slices.Concat(report.Findings, health.Agents(s.knownAgents(ctx)), waiting)
	return report
}

// stalledTasks reports open tasks on a fleet that has had no result for long.
func stalledTasks(view registry.View, now time.Time) []Finding {
	tasks, firstIssued, lastResult := 0, now, time.Time{}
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

// unmeasuredDrivers reports each installed driver without cells, if its GPU model has cells under another driver.
// driver=all then answers for it from that other driver's results.
func unmeasuredDrivers(view registry.View) (found []Finding) {
	swept := map[stack]bool{} // an empty driver stands for any
	for key, r := range view.Records.All() {
		if r.State() != proto.CellCancelled {
			swept[stack{key.Origin, r.Cell.GPU, r.Cell.Driver}], swept[stack{key.Origin, r.Cell.GPU, ""}] = true, true
		}
	}
	hosts := map[stack][]string{}
	for _, gpu := range view.Inventory.GPUs {
		if s := (stack{gpu.Origin, gpu.Stack.GPU, gpu.Stack.Driver}); !swept[s] && swept[stack{s.origin, s.gpu, ""}] {
			hosts[s] = append(hosts[s], cmp.Or(gpu.Host, string(gpu.ID)))
		}
	}
	for s, names := range hosts {
		found = append(found, health.UnmeasuredDriver(string(proto.PoolOf(s.origin, s.gpu, s.driver)), s.gpu, s.driver, names))
	}
	return found
}

// stack is a GPU model with a driver.
type stack struct {
	origin      proto.Origin
	gpu, driver string
}

// failedCells leaves out the cells that are too large for their card, because that is a result.
func failedCells(view registry.View) (failed []health.FailedCell) {
	for _, r := range view.Records.All() {
		if r.State() != proto.CellFailed || r.IsCheck() || r.FilledCard() != nil || len(r.Runs) == 0 || len(r.Sweeps) == 0 {
			continue
		}
		last := r.Runs[len(r.Runs)-1]
		failed = append(failed, health.FailedCell{Sweep: string(r.Sweeps[len(r.Sweeps)-1]), Reason: r.Settled.Reason, At: last.AppliedTime})
	}
	return failed
}

// waitingCells reports each GPU model and driver that has open tasks and no agent that takes them.
func waitingCells(view registry.View, online []proto.AgentInfo) (found []Finding) {
	cells := map[stack]int{}
	for key, r := range view.Records.All() {
		if r.Settled == nil || len(r.Open) > 0 {
			cells[stack{key.Origin, r.Cell.GPU, r.Cell.Driver}]++
		}
	}
	for s, n := range cells {
		for _, wait := range coordinator.Unserved(s.origin, []registry.StackCells{{GPU: s.gpu, Driver: s.driver, Cells: n}}, online) {
			// Quarantined agents have their own finding, and those that wait for an idle GPU resume by themselves.
			if wait.Reason == proto.WaitNoAgent || wait.Advice == inventory.SetAsideAdvice {
				subject := string(proto.PoolOf(s.origin, s.gpu, s.driver))
				found = append(found, health.New(health.CellsWaiting, subject, wait.Message, wait.Advice).Of(n))
			}
		}
	}
	return found
}

func (s *server) checkBackup(limits health.Limits) health.Report {
	view, ok := s.currentView()
	if !ok {
		return health.Report{}
	}
	var times []time.Time
	for _, sweep := range view.Sweeps {
		times = append(times, sweep.Submitted)
	}
	for _, set := range view.Coefficients { // imported ones have no sweep
		times = append(times, set.Fitted)
	}
	if times = slices.DeleteFunc(times, time.Time.IsZero); len(times) == 0 {
		return health.Report{}
	}
	return health.Report{Findings: limits.OldBackup(view.LastBackup, slices.MinFunc(times, time.Time.Compare), time.Now())}
}
