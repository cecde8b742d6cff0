package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// batch is how many tasks go into one log entry and one publish; both the
// registry's log and the queue take a thousand with room to spare.
const batch = 500

// fewTasks are published one by one. NATS makes and removes a store on disk for each
// batch, which costs it more than so many single messages.
const fewTasks = 4

// Issue commits requests that were planned at a log position, and publishes the
// tasks that came of them, as far as their pools' windows go. What is committed
// and cannot be published is left to the audit.
func (t *Term) Issue(ctx context.Context, seen uint64, requests []registry.IssueRequest) error {
	for some := range slices.Chunk(requests, batch) {
		reply, err := t.Registry.Propose(ctx, registry.Command{Issue: &registry.Issue{Seen: seen, Requests: some}})
		if err != nil {
			return fmt.Errorf("issue tasks: %w", err)
		}
		if reply.Refused != "" {
			return fmt.Errorf("internal error, please report it: the fleet's database rejected new tasks: %s", reply.Refused)
		}
		for _, task := range reply.Issued {
			t.metrics.issued.WithLabelValues(string(task.Kind)).Inc()
			t.Log.Debug("task issued", "task", task.ID, "cell", task.CellID, "fence", task.Fence)
		}
		queued := t.sendToHosts(ctx, reply.Issued)
		if err := t.publish(ctx, t.windows.admit(t.Registry.View(), queued)); err != nil {
			return err
		}
	}
	return nil
}

// Refill publishes what was held back and has room now.
func (t *Term) Refill(ctx context.Context) error {
	defer func() { t.metrics.held.Set(float64(t.windows.count())) }()
	if t.windows.count() == 0 {
		return nil
	}
	return t.publish(ctx, t.windows.admit(t.Registry.View(), nil))
}

// publish hands tasks to the queue. A full queue, or disk of its, is no error: what is open and
// not in the queue is published again by the audit when there is room.
func (t *Term) publish(ctx context.Context, tasks []proto.Task) error {
	tasks = t.windows.leftovers.addTo(tasks...)
	t.addSpans(ctx, tasks)
	for singly := 0; len(tasks) > 0; {
		n := min(batch, len(tasks))
		if n <= fewTasks || singly > 0 {
			n, singly = 1, singly-1
		}
		_, err := t.Queue.Publish(ctx, tasks[:n])
		switch {
		case err == nil:
		case errors.Is(err, queue.ErrFull), errors.Is(err, queue.ErrNoRoom):
			t.Log.Warn("queue is full, tasks will be published later", "tasks", len(tasks), "error", err)
			return nil
		case errors.Is(err, queue.ErrTooLarge) && n > 1:
			singly = n // send this batch one by one, to find the task that is too large
			continue
		case errors.Is(err, queue.ErrTooLarge):
			if err := t.giveUp(ctx, tasks[0], err); err != nil {
				return err
			}
		default:
			return fmt.Errorf("publish %d tasks: %w", n, err)
		}
		tasks = tasks[n:]
	}
	return nil
}

// giveUp closes a task that the queue can never take with a result of our own: its cell
// is given up with a reason instead of being published in vain for ever.
func (t *Term) giveUp(ctx context.Context, task proto.Task, why error) error {
	t.Log.Error("cell cannot be sent to agents", "cell", task.CellID, "task", task.ID, "error", why)
	_, err := t.Registry.Propose(ctx, registry.Command{TakeResult: &registry.TakeResult{Result: proto.Result{
		Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin, Kind: task.Kind, Quota: task.Quota,
		Outcome: proto.OutcomeBadCell, Why: fmt.Sprintf("the cell cannot be sent to agents: %v", why),
	}}})
	if err != nil {
		return fmt.Errorf("close task %s: %w", task.ID, err)
	}
	return nil
}
