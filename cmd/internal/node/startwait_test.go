package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
)

func TestAStartWaitsOnlyForAServiceThatMayBeStarting(t *testing.T) {
	refused := fmt.Errorf("test the trace store: %w", &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	for name, test := range map[string]struct {
		failure         error
		lasts, wantWait time.Duration
		wantFailure     bool
	}{
		"a young NATS cluster": {failure: queue.ErrNoLeader, lasts: 9 * time.Second, wantWait: 9 * time.Second},
		"NATS is starting":     {failure: natsq.ErrNoAnswer, lasts: time.Second, wantWait: time.Second},
		"S3 is starting":       {failure: refused, lasts: time.Second, wantWait: time.Second},
		"a wrong address":      {failure: natsq.ErrNoAnswer, lasts: time.Hour, wantWait: startWait, wantFailure: true},
		"a wrong key":          {failure: natsq.ErrCredentials, lasts: time.Hour, wantFailure: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := awaitService(t.Context(), slog.New(slog.DiscardHandler), func() (bool, error) {
				if time.Since(began) < test.lasts {
					return false, test.failure
				}
				return true, nil
			})
			waited := time.Since(began)
			if errors.Is(err, test.failure) != test.wantFailure || (waited-test.wantWait).Abs() > startRetry {
				t.Errorf("%s: %v after %s", name, err, waited)
			}
		})
	}
}
