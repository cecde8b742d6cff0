package node

import (
	"context"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
)

// newLagCheck reports the coordinators that answer the leader but do not catch up with it.
// lagging returns for how long each has been behind.
func newLagCheck(lagging func() map[string]time.Duration) health.Check {
	return func(context.Context) (report health.Report) {
		for id, lasted := range lagging() {
			message := fmt.Sprintf("coordinator %s answers, but has not caught up with the leader for %s",
				id, lasted.Round(time.Second))
			finding := health.New(health.CoordinatorBehind, id, message, "restart it if this lasts for minutes")
			report.Findings = append(report.Findings, finding)
		}
		return report
	}
}
