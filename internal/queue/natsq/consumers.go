package natsq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// ensurePools makes the consumers that agents need for these tasks. The tasks are in by
// then, so what goes wrong here is left to the next audit.
func (q *Queue) ensurePools(ctx context.Context, tasks []proto.Task) {
	for _, pool := range lists.Distinct(tasks, proto.Task.Pool) {
		q.ensurePool(ctx, q.poolSource(pool))
	}
}

// ensurePool makes a pool's consumer unless it is there. It keeps a failure for
// Unserved: one pool that cannot be served must not stop what is done for the others.
func (q *Queue) ensurePool(ctx context.Context, src source) {
	_, err := q.consumer(ctx, src)
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil || ctx.Err() != nil {
		delete(q.unserved, src.durable)
		return
	}
	if q.unserved[src.durable] == nil {
		q.cfg.Log.Error("cannot create a NATS consumer, so agents with this GPU and driver get no tasks", "consumer", src.durable, "error", err)
	}
	q.unserved[src.durable] = err
}

// Unserved is why agents get none of the tasks that wait for them, nil where all do:
// it says so of the pools for which the server refused a consumer when tasks were
// published or listed last.
func (q *Queue) Unserved() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, durable := range slices.Sorted(maps.Keys(q.unserved)) {
		return fmt.Errorf("agents cannot get their queued tasks, because NATS refuses a consumer: %w", q.unserved[durable])
	}
	return nil
}

// stall is what an audit saw of a consumer that agents wait at while tasks
// wait too: the last message it delivered, and for how many audits the same.
type stall struct {
	delivered uint64
	strikes   int
}

// repairConsumers looks after the consumers of the pools in which tasks lie: it makes those
// that are missing, and makes anew those that will never deliver. Without it,
// agents without the right to do so would wait for ever.
func (q *Queue) repairConsumers(ctx context.Context, s jetstream.Stream, pools map[proto.Pool]uint64) error {
	q.mu.Lock()
	// Forget the failures of pools in which no task lies any more.
	maps.DeleteFunc(q.unserved, func(durable string, _ error) bool {
		return pools[proto.Pool(strings.TrimPrefix(durable, durableOf("")))] == 0
	})
	q.mu.Unlock()
	list := s.ListConsumers(ctx)
	there := map[string]*jetstream.ConsumerInfo{}
	for info := range list.Info() {
		there[info.Name] = info
	}
	if err := list.Err(); err != nil && !errors.Is(err, jetstream.ErrEndOfData) {
		return err
	}
	now, err := s.Info(ctx) // after the consumers, or one would seem ahead of what came in between
	if err != nil {
		return err
	}
	for pool := range pools {
		src := q.poolSource(pool)
		if checkToken("pool", string(pool)) != nil {
			continue // published by something else; no agent pulls it
		}
		if info := there[src.durable]; info != nil {
			why := q.damage(info, now.State.LastSeq)
			if q.hasStranded(info, pools[pool]) {
				why = "it has skipped stored tasks"
			}
			if why == "" {
				continue
			}
			q.cfg.Log.Warn("NATS consumer is stuck, recreating it", "consumer", src.durable, "why", why)
			if err := q.reset(ctx, s, src.durable); err != nil {
				return err
			}
		}
		q.forget(src) // another coordinator may have removed it
		q.ensurePool(ctx, src)
	}
	return nil
}

// damage says why a consumer will never deliver again, empty when it may. A
// silent one is given several audits: between two looks it may have been idle.
func (q *Queue) damage(info *jetstream.ConsumerInfo, last uint64) string {
	if ahead(info, last) {
		return "it is ahead of its stream"
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	was := q.stalls[info.Name]
	if info.Paused || info.NumPending == 0 || info.NumWaiting == 0 || info.Delivered.Consumer != was.delivered {
		q.stalls[info.Name] = stall{delivered: info.Delivered.Consumer}
		return ""
	}
	was.strikes++
	if was.strikes < strikesBeforeReset {
		q.stalls[info.Name] = was
		return ""
	}
	delete(q.stalls, info.Name)
	return "it delivers no tasks although agents are waiting"
}
