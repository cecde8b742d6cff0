package memq

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// Publish implements queue.Queue.
func (q *Queue) Publish(ctx context.Context, tasks []proto.Task) (n int, err error) {
	err = q.locked(ctx, "publish tasks", func() error {
		defer q.s.wakeLocked()
		for ; n < len(tasks); n++ {
			if err := q.s.publishLocked(tasks[n]); err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}

func (s *store) publishLocked(t proto.Task) error {
	if err := checkToken("task id", string(t.ID)); err != nil {
		return err
	}
	data, err := s.encode("task "+string(t.ID), t)
	if err != nil {
		return err
	}
	l := s.poolLocked(t.Pool())
	if old := l.items[string(t.ID)]; old != nil {
		if old.fence == uint64(t.Fence) {
			return nil
		}
		l.remove(old)
	}
	held := 0
	for _, pool := range s.pools {
		held += len(pool.items)
	}
	if held >= s.cfg.MaxTasks {
		return fmt.Errorf("%w: it holds %d tasks", queue.ErrFull, held)
	}
	l.add(&item{key: string(t.ID), data: data, fence: uint64(t.Fence)})
	return nil
}

// Waiting implements queue.Queue.
func (q *Queue) Waiting(ctx context.Context) (map[proto.TaskID]bool, error) {
	ids := map[proto.TaskID]bool{}
	return ids, q.locked(ctx, "list waiting tasks", func() error {
		for _, l := range q.s.pools {
			for id := range l.items {
				ids[proto.TaskID(id)] = true
			}
		}
		return nil
	})
}

// Remove implements queue.Queue.
func (q *Queue) Remove(ctx context.Context, pool proto.Pool, ids []proto.TaskID) error {
	return q.locked(ctx, "remove tasks", func() error {
		l := q.s.poolLocked(pool)
		for _, id := range ids {
			if it := l.items[string(id)]; it != nil {
				l.remove(it)
			}
		}
		return nil
	})
}

// Next implements queue.Queue.
func (q *Queue) Next(ctx context.Context, pool proto.Pool) (queue.Delivery, error) {
	if err := checkToken("pool", string(pool)); err != nil {
		return nil, fmt.Errorf("next task: %w", err)
	}
	it, err := q.wait(ctx, "next task", func() *lane { return q.s.poolLocked(pool) }, q.s.cfg.Lease)
	if err != nil {
		return nil, err
	}
	return &delivery{q: q, pool: pool, item: it}, nil
}

// delivery implements queue.Delivery. Nothing in it tells one holder from
// another, as nothing does in natsq.
type delivery struct {
	q    *Queue
	pool proto.Pool
	item *item
}

func (d *delivery) Task() (proto.Task, error) {
	var t proto.Task
	if err := json.Unmarshal(d.item.data, &t); err != nil {
		return proto.Task{}, fmt.Errorf("decode task %s: %w", d.item.key, err)
	}
	return t, nil
}

func (d *delivery) Lease() time.Duration { return d.q.s.cfg.Lease }

func (d *delivery) Extend(ctx context.Context) error {
	return d.tell(ctx, "extend task", func(now time.Time, _ *lane) {
		if !d.item.due.Before(now) { // a lease that ran out is not taken back
			d.item.due = now.Add(d.Lease())
		}
	})
}

func (d *delivery) Ack(ctx context.Context) error {
	return d.tell(ctx, "ack task", func(_ time.Time, l *lane) { l.remove(d.item) })
}

func (d *delivery) Retry(ctx context.Context, delay time.Duration) error {
	return d.tell(ctx, "give back task", func(now time.Time, _ *lane) { d.item.due = now.Add(delay) })
}

func (d *delivery) Drop(ctx context.Context, _ string) error {
	return d.tell(ctx, "drop task", func(_ time.Time, l *lane) { l.remove(d.item) })
}

func (d *delivery) tell(ctx context.Context, op string, do func(now time.Time, l *lane)) error {
	return d.q.locked(ctx, op+" "+d.item.key, func() error {
		do(d.q.s.cfg.Clock.Now(), d.q.s.poolLocked(d.pool))
		d.q.s.wakeLocked()
		return nil
	})
}
