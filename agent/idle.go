package agent

import "time"

// idleTimer drains an agent that has had no task for Config.IdleTimeout, so that a
// batch system gets its card back. Time in quarantine counts. The zero value never
// does; only Run's own goroutine uses it.
type idleTimer struct{ timer *time.Timer }

func (i *idleTimer) start(a *Agent) {
	if d := a.cfg.IdleTimeout; d > 0 {
		// A task that arrives at this very moment is handed back.
		i.timer = time.AfterFunc(d, func() { a.Drain("it has had no task for "+d.String(), 0) })
	}
}

func (i *idleTimer) stop() {
	if i.timer != nil {
		i.timer.Stop()
	}
}
