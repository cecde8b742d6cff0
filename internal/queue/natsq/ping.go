package natsq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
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

// watchLine pings the server if a request takes long, until stop is called. A line that drops packets may be back by
// the time that the request fails, and the server would then be blamed for its silence.
func (q *Queue) watchLine() (stop func() bool) {
	return time.AfterFunc(pingLimit, func() {
		if q.nc.FlushTimeout(pingLimit) != nil {
			q.missedPing.Store(new(time.Now()))
		}
	}).Stop
}

// isLineSound reports whether the server answers pings, now and while the last requests were waiting.
func (q *Queue) isLineSound() bool {
	if missed := q.missedPing.Load(); missed != nil && time.Since(*missed) < requestLimit {
		return false
	}
	return q.nc.FlushTimeout(pingLimit) == nil
}

// isDisconnected reports whether a request has failed because the connection was lost.
func isDisconnected(err error) bool {
	losses := []error{
		nats.ErrDisconnected, nats.ErrConnectionReconnecting, nats.ErrReconnectBufExceeded, nats.ErrStaleConnection,
	}
	return slices.ContainsFunc(losses, func(loss error) bool { return errors.Is(err, loss) })
}
