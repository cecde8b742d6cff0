package natsq

import (
	"context"
	"fmt"
)

// Ping asks JetStream one question on the queue's own connection. It fails at once while there is none.
func (q *Queue) Ping(ctx context.Context) error {
	if !q.nc.IsConnected() {
		return fmt.Errorf("queue at %s %w", q.cfg.shownURL(), ErrNoAnswer)
	}
	return q.call(ctx, "ping NATS", func(ctx context.Context) error {
		_, err := q.stream(ctx, TasksStream)
		return err
	})
}
