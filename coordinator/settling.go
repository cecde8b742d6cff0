package coordinator

import (
	"context"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/settling"
)

// judgeStoredTraining has the recordings of release 0.15.0 judged as package settling says, until ctx ends.
func (c *Coordinator) judgeStoredTraining(ctx context.Context) error {
	judge := settling.Judge{Registry: c.registry, Traces: c.traces}
	for ctx.Err() == nil {
		seen := c.registry.View().AppliedIndex
		err := judge.Round(ctx)
		if stepDown(err) {
			return err
		}

		if err != nil {
			c.log.Debug("cannot judge a stored recording, will retry", "error", err) // the store has its own alert
			pause(ctx, c.cfg.AuditEvery, nil)
			continue
		}
		pause(ctx, c.cfg.Pause, nil) // so that a busy registry does not keep it busy too
		pause(ctx, c.cfg.AuditEvery, c.registry.Changed(seen))
	}
	return nil
}
