package memq

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// listener is one client that listens to a pool.
type listener struct {
	pool proto.Pool
	told chan []byte
}

// heardAtOnce is how many messages wait for a listener; more are lost to it, as
// natsq's are.
const heardAtOnce = 64

// Tell implements queue.Queue.
func (q *Queue) Tell(ctx context.Context, pool proto.Pool, c proto.Control) error {
	return q.locked(ctx, "tell agents", func() error {
		data, err := q.s.encode("what agents are told", c)
		if err := cmp.Or(checkToken("pool", string(pool)), err); err != nil {
			return err
		}
		for e := range q.s.listeners {
			if e.pool == pool && len(e.told) < cap(e.told) {
				e.told <- data
			}
		}
		return nil
	})
}

// Listen implements queue.Queue.
func (q *Queue) Listen(ctx context.Context, pool proto.Pool, heard func(proto.Control)) error {
	const op = "listen to coordinators"
	if err := checkToken("pool", string(pool)); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	e := &listener{pool, make(chan []byte, heardAtOnce)}
	q.s.mu.Lock()
	q.s.listeners[e] = true
	q.s.mu.Unlock()
	defer func() {
		q.s.mu.Lock()
		defer q.s.mu.Unlock()
		delete(q.s.listeners, e)
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-q.done:
			return fmt.Errorf("%s: %w", op, queue.ErrClosed)
		case data := <-e.told:
			var c proto.Control
			if err := json.Unmarshal(data, &c); err != nil {
				return fmt.Errorf("%s: %w", op, err)
			}
			heard(c)
		}
	}
}
