package healthcheck

import (
	"context"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
)

// checkBackup reports a backup that is overdue. An empty registry needs none.
func (c Coordinator) checkBackup(context.Context) health.Report {
	view, ok := c.View()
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
	times = slices.DeleteFunc(times, time.Time.IsZero)
	if len(times) == 0 {
		return health.Report{}
	}
	oldestData := slices.MinFunc(times, time.Time.Compare)
	return health.Report{Findings: c.Limits.OldBackup(view.LastBackup, oldestData, time.Now())}
}
