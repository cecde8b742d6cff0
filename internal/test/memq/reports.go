package memq

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// Report implements queue.Queue. Ids of reports are remembered for good.
func (q *Queue) Report(ctx context.Context, r proto.Result) error {
	data, err := q.s.encode("result of task "+string(r.Task), r)
	key := fmt.Sprintf("%s.%d.%s.%s", r.Task, r.Fence, r.Agent, data)
	return q.locked(ctx, "report result of task "+string(r.Task), func() error {
		if err := cmp.Or(err, checkToken("task id", string(r.Task)), checkToken("agent id", string(r.Agent))); err != nil || q.s.seen[key] {
			return err
		}
		if len(q.s.reports.items) >= q.s.cfg.MaxTasks {
			return fmt.Errorf("%w: it holds %d reports", queue.ErrFull, len(q.s.reports.items))
		}
		q.s.seen[key] = true
		q.s.reports.add(&item{key: key, data: data})
		q.s.wakeLocked()
		return nil
	})
}

// NextReport implements queue.Queue.
func (q *Queue) NextReport(ctx context.Context) (queue.Report, error) {
	it, err := q.wait(ctx, "next report", func() *lane { return q.s.reports }, q.s.cfg.ReportLease)
	if err != nil {
		return nil, err
	}
	return &report{q: q, item: it}, nil
}

// ReportsPending implements queue.Queue.
func (q *Queue) ReportsPending(ctx context.Context) (n int, err error) {
	err = q.locked(ctx, "count reports", func() error {
		n = len(q.s.reports.items)
		return nil
	})
	return n, err
}

// report implements queue.Report.
type report struct {
	q    *Queue
	item *item
}

func (r *report) Result() (proto.Result, error) {
	var res proto.Result
	if err := json.Unmarshal(r.item.data, &res); err != nil {
		return proto.Result{}, fmt.Errorf("decode result: %w", err)
	}
	return res, nil
}

func (r *report) Ack(ctx context.Context) error {
	return r.q.locked(ctx, "ack report", func() error {
		r.q.s.reports.remove(r.item)
		return nil
	})
}

// announced is one agent's word about itself.
type announced struct {
	data  []byte
	until time.Time
}

// Announce implements queue.Queue.
func (q *Queue) Announce(ctx context.Context, a proto.AgentInfo, ttl time.Duration) error {
	return q.locked(ctx, "announce agent "+string(a.ID), func() error {
		data, err := q.s.encode("agent "+string(a.ID), a)
		if err := cmp.Or(checkToken("agent id", string(a.ID)), err); err != nil {
			return err
		}
		ttl = max((ttl + time.Second - 1).Truncate(time.Second), time.Second)
		q.s.agents[a.ID] = announced{data, q.s.cfg.Clock.Now().Add(ttl)}
		return nil
	})
}

// Retire implements queue.Queue.
func (q *Queue) Retire(ctx context.Context, id proto.AgentID) error {
	return q.locked(ctx, "retire agent "+string(id), func() error {
		delete(q.s.agents, id)
		return nil
	})
}

// Agents implements queue.Queue.
func (q *Queue) Agents(ctx context.Context) (agents []proto.AgentInfo, err error) {
	err = q.locked(ctx, "list agents", func() error {
		maps.DeleteFunc(q.s.agents, func(_ proto.AgentID, said announced) bool { return !said.until.After(q.s.cfg.Clock.Now()) })
		for i, id := range slices.Sorted(maps.Keys(q.s.agents)) {
			agents = append(agents, proto.AgentInfo{})
			if err := json.Unmarshal(q.s.agents[id].data, &agents[i]); err != nil {
				return err
			}
		}
		return nil
	})
	return agents, err
}

// SignedOff implements queue.Queue. This queue forgets a retired agent at once.
func (*Queue) SignedOff() []proto.AgentInfo { return nil }

// Room implements queue.Queue. Only Publish finds this queue full.
func (*Queue) Room(context.Context) error { return nil }

// Unserved implements queue.Queue.
func (*Queue) Unserved() error { return nil }

// Warnings implements queue.Queue. This queue has no servers.
func (*Queue) Warnings(context.Context) []string { return nil }
