package agent

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// errCancelled is the cause with which a run ends whose task nobody wants any
// more.
var errCancelled = errors.New("its task was cancelled")

// current is the run in progress, for whoever may end it.
type current struct {
	task proto.Task
	end  context.CancelCauseFunc
}

// listen hears what coordinators tell this agent's pool, until the returned
// function is called, which joins.
func (a *Agent) listen(ctx context.Context, id proto.AgentID, pool proto.Pool) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		for ctx.Err() == nil {
			err := a.deps.Queue.Listen(ctx, pool, func(c proto.Control) { a.heard(id, c) })
			if err == nil || errors.Is(err, queue.ErrClosed) {
				return
			}
			// Work goes on: a cancelled run then ends by itself, and its result
			// is counted as late.
			a.log.Warn("cannot receive messages from the coordinators, trying again", "error", err)
			wait(ctx, a.cfg.LongestPause)
		}
	})
}

// inBackground runs work in a goroutine. stop cancels its context and waits for it.
func inBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// drainLimit is for how long a run may go on where a coordinator that asks an
// agent to drain says nothing else.
const drainLimit = 10 * time.Minute

func (a *Agent) heard(id proto.AgentID, c proto.Control) {
	a.jobs.hear(c)
	a.orders.hear(id, c)
	if c.Fork != nil && a.deps.HearComparison != nil {
		a.deps.HearComparison(*c.Fork)
	}
	if run := a.running.Load(); run != nil && c.Stops(run.task) {
		run.end(errCancelled)
		a.log.Info("stopping the run, its task was cancelled", "task", run.task.ID)
	}
	if c.Drains(id) {
		a.self.dismiss()
		a.Drain("an operator asked it to", cmp.Or(max(0, time.Duration(c.DrainSeconds)*time.Second), drainLimit))
	}
}

// drain is whether the agent is to end, and by when.
type drain struct {
	wake  chan struct{} // capacity 1, no data
	begun chan struct{} // closed by the first call of Drain

	mu  sync.Mutex // guards the rest
	why string     // empty for not at all
	by  time.Time
}

// Drain lets the agent take no more work: what it runs may go on for that long,
// is then ended and handed back, and Run returns. The agent announces that it
// drains. It returns at once and may be called from anywhere; of several calls
// the shortest time counts.
func (a *Agent) Drain(why string, within time.Duration) {
	d := &a.drain
	by := time.Now().Add(within)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why != "" && !by.Before(d.by) {
		return
	}
	if d.why == "" {
		close(d.begun)
	}
	d.why = cmp.Or(d.why, why, "no reason was given")
	d.by = by
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// awaitDrain carries a drain out: takeNoMore ends the wait for work at once, end
// everything when the time is up.
func (a *Agent) awaitDrain(ctx context.Context, takeNoMore, end context.CancelFunc) {
	var late <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-late:
			if a.running.Load() != nil {
				a.log.Warn("drain timed out, the running task is handed back to the queue")
			}
			end()
			return
		case <-a.drain.wake:
			a.drain.mu.Lock()
			why, left := a.drain.why, time.Until(a.drain.by)
			a.drain.mu.Unlock()
			a.log.Info("draining: no more work is taken", "why", why, "within", max(0, left))
			a.self.drain()
			takeNoMore()
			late = time.After(left)
		}
	}
}
