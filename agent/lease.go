package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
)

// errLeaseLapsed is returned for a task that is not given back, because it may not be this agent's any more.
var errLeaseLapsed = errors.New("its lease has lapsed, so another agent may be running it")

// leasedTask is a delivery that knows until when it is certainly this agent's. The queue does not check who gives a
// task back, so an agent that did so later would take it from the one that has it by then.
type leasedTask struct {
	queue.Delivery

	mu    sync.Mutex // guards until
	until time.Time
}

func newLeasedTask(d queue.Delivery) *leasedTask {
	return &leasedTask{Delivery: d, until: time.Now().Add(d.Lease())}
}

// Extend renews the lease. A renewal that is confirmed too late does not make the task this agent's again.
func (t *leasedTask) Extend(ctx context.Context) error {
	sent := time.Now()
	if err := t.Delivery.Extend(ctx); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.until) {
		t.until = sent.Add(t.Lease())
	}
	return nil
}

// Retry gives the task back, as long as the lease lasts.
func (t *leasedTask) Retry(ctx context.Context, delay time.Duration) error {
	t.mu.Lock()
	until := t.until
	t.mu.Unlock()
	if !time.Now().Before(until) {
		return errLeaseLapsed
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return t.Delivery.Retry(ctx, delay)
}
