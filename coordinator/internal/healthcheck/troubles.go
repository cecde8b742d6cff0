package healthcheck

import (
	"context"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
)

// checkTroubles reports what the leader learned from its work, such as a service that answers but is full.
func (c Coordinator) checkTroubles(context.Context) (report health.Report) {
	if store, ok := c.Sweeps.(interface{ MissingTraces() int }); ok {
		report.Findings = health.MissingTraces(store.MissingTraces())
	}
	if store, ok := c.Sweeps.(interface{ OtherFleets() []string }); ok {
		report.Findings = append(report.Findings, health.SharedStore(store.OtherFleets())...)
	}
	troubled, ok := c.Sweeps.(interface{ Troubles() []coordinator.Trouble })
	if !ok {
		return report
	}
	report.Findings = append(report.Findings, lists.Map(troubled.Troubles(), reportTrouble)...)
	return report
}

// reportTrouble words one trouble. If a coordinator's own test of the same service fails too, the monitor keeps the
// finding of that test, which knows more.
func reportTrouble(t coordinator.Trouble) health.Finding {
	wait := t.Wait()
	switch {
	case t.Part != coordinator.PartQueue:
		return health.FailedStoreRequest(t.Part == coordinator.PartPrograms, t.Message, t.Failure)
	case t.Code == coordinator.TroubleNoLeader:
		return health.QueueWithoutLeader(wait.Advice)
	case t.Silent:
		return health.New(health.QueueDown, "", wait.Message, wait.Advice).Because(wait.Detail).WithFailure(t.Failure)
	}
	return health.New(health.QueueRefuses, "", wait.Message, wait.Advice).Because(wait.Detail).WithFailure(t.Failure)
}

// ListPanics returns the background tasks that have panicked, if sweeps has that method.
func ListPanics(sweeps any) []recovery.Panic {
	if catcher, ok := sweeps.(interface{ Panics() []recovery.Panic }); ok {
		return catcher.Panics()
	}
	return nil
}

// checkPanics reports each kind of background task that has panicked on this coordinator.
func (c Coordinator) checkPanics(context.Context) (report health.Report) {
	for _, same := range lists.Group(ListPanics(c.Sweeps), func(p recovery.Panic) recovery.Work { return p.Work }) {
		last := same[len(same)-1]
		message := last.Describe() + " on coordinator " + c.ID
		finding := health.Panicked(c.ID+" "+string(last.Work), message, last.Message, len(same))
		report.Findings = append(report.Findings, finding)
	}
	return report
}
