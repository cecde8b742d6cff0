package dispatch

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Audit compares the registry with the queue and with what agents run, and mends
// what differs. It fails as the queue does; the next audit makes up for it.
func (t *Term) Audit(ctx context.Context) error {
	if err := t.auditTasks(ctx); err != nil {
		return err
	}
	t.auditAgents(ctx)
	return nil
}

// reportGrace is how long a missing task is assumed to have a report on its way.
// The wait must end: a busy fleet always has some report pending, and a full disk can
// leave one that is never delivered. Running a task twice only costs time.
const reportGrace = 30 * time.Second

// auditTasks compares the registry, which is the record, with the queue, which is a
// cache of it: an open task that the queue does not hold is published again
// (unless windows hold it back), a task in the queue that is not open any more is
// removed.
//
// The order of the three looks is what makes it safe. The queue comes first: a
// task that it does not hold was never published, was lost, or was acked, and
// then its report lay in the queue before. Then the reports: with none pending
// that report has been committed. The view comes last and shows it. Tasks that
// are issued in between cannot be mistaken, since issuing is this goroutine's.
func (t *Term) auditTasks(ctx context.Context) error {
	waiting, err := t.Queue.Waiting(ctx)
	if err != nil {
		return fmt.Errorf("audit the queue: %w", err)
	}
	asked := t.Now()
	pending, err := t.Queue.ReportsPending(ctx)
	if err != nil {
		return fmt.Errorf("audit the reports: %w", err)
	}
	if pending == 0 {
		t.reportsTaken.Store(&asked)
	}
	view := t.Registry.View()
	lost := t.windows.audited(view, waiting)
	stale, strangers := compare(view, waiting, t.windows.open)
	if strangers != t.strangers { // once, not at every audit
		t.strangers = strangers
		t.Log.Warn("NATS holds tasks for cells that this fleet does not know", "tasks", strangers)
	}
	for _, pool := range slices.Sorted(maps.Keys(stale)) {
		if err := t.Queue.Remove(ctx, pool, stale[pool]); err != nil {
			return fmt.Errorf("remove finished and cancelled tasks: %w", err)
		}
		t.metrics.removed.Add(float64(len(stale[pool])))
		t.Log.Info("finished and cancelled tasks removed from the queue", "tasks", len(stale[pool]))
	}
	inWork := len(waiting)+len(lost) > 0
	lost = t.sendToHosts(ctx, lost)
	if pending > 0 {
		lost = slices.DeleteFunc(lost, func(task proto.Task) bool {
			open := t.windows.open[task.ID]
			if open.missingSince.IsZero() {
				open.missingSince = asked
			}
			return asked.Sub(open.missingSince).Abs() < reportGrace
		})
	}
	inherited := !t.tookOver
	t.tookOver = t.tookOver || pending == 0 || len(lost) > 0
	if len(lost) == 0 {
		t.Queue.Probe(ctx, inWork)
		return nil
	}
	now := t.windows.admit(view, lost)
	if inherited { // the previous leader held most tasks back
		t.Log.Info("taking over the unfinished tasks that are not in NATS", "tasks", len(lost))
	} else {
		t.Log.Warn("unfinished tasks were missing from NATS, publishing them again", "tasks", len(lost))
	}
	t.metrics.republished.Add(float64(len(now)))
	return t.publish(ctx, now)
}

// compare lists the ids that wait in the queue and are not open, by pool. Strangers
// name no record of this view: another registry's, and not ours to remove.
func compare(v registry.View, waiting map[proto.TaskID]bool, open map[proto.TaskID]*openTask) (stale map[proto.Pool][]proto.TaskID, strangers int) {
	stale = make(map[proto.Pool][]proto.TaskID)
	for _, id := range slices.Sorted(maps.Keys(waiting)) {
		if open[id] != nil {
			continue
		}
		rec := v.Records.Get(registry.KeyOfTask(id))
		if rec == nil {
			strangers++
			continue
		}
		pool := proto.PoolOf(rec.Key.Origin, rec.Cell.GPU, rec.Cell.Driver)
		stale[pool] = append(stale[pool], id)
	}
	return stale, strangers
}
