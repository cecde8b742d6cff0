package healthcheck

import (
	"context"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// checkTroubles reports what the leader learned from its work, such as a service that answers but is full.
func (c Coordinator) checkTroubles(context.Context) health.Report {
	return health.Report{Findings: slices.Concat(
		health.MissingTraces(c.Work.MissingTraces()),
		health.SharedStore(c.Work.OtherFleets()),
		lists.Map(c.Work.Troubles(), reportTrouble),
	)}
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

// checkPanics reports each kind of background task that has panicked on this coordinator.
func (c Coordinator) checkPanics(context.Context) (report health.Report) {
	for _, same := range lists.Group(c.Work.Panics(), func(p recovery.Panic) recovery.Work { return p.Work }) {
		last := same[len(same)-1]
		message := last.Describe() + " on coordinator " + c.ID
		finding := health.Panicked(c.ID+" "+string(last.Work), message, last.Message, len(same))
		report.Findings = append(report.Findings, finding)
	}
	return report
}
