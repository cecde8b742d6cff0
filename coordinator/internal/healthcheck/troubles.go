package healthcheck

import (
	"context"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/queue"
)

// checkTroubles reports what the leader learned from its work, such as a service that answers but is full.
func (c Coordinator) checkTroubles(context.Context) (report health.Report) {
	if store, ok := c.Sweeps.(interface{ MissingTraces() int }); ok {
		report.Findings = health.MissingTraces(store.MissingTraces())
	}
	troubled, ok := c.Sweeps.(interface{ Troubles() []coordinator.Trouble })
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
