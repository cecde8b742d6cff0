package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/queue/natsq"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// startCheckWithin is how long a coordinator that has a registry to serve waits for NATS or S3.
const startCheckWithin = 5 * time.Second

// backends opens NATS and S3 for a coordinator. A service that is down or full is checked later, in the background.
// Wrong keys or settings stop the start. At a new fleet's first start, where a wrong address is likelier than an
// outage, so does a service that has not answered within startWait.
type backends struct {
	log         *slog.Logger
	hasRegistry bool
	postponed   []func(context.Context) error
}

func newBackends(me config.Coordinator, log *slog.Logger) *backends {
	files, _ := os.ReadDir(me.DataDir) // raft reports what is wrong with the folder
	return &backends{log: log, hasRegistry: me.Join || len(files) > 0}
}

// tryService opens a service. A coordinator that has a registry to serve tries only once, and briefly.
func tryService[T any](ctx context.Context, b *backends, open func(context.Context) (T, error)) (T, error) {
	if !b.hasRegistry {
		return awaitService(ctx, b.log, func() (T, error) { return open(ctx) })
	}
	limited, cancel := context.WithTimeout(ctx, startCheckWithin)
	defer cancel()
	return open(limited)
}

func (b *backends) openTraces(ctx context.Context, t config.Traces) (*trace.Store, error) {
	store, failure := tryService(ctx, b, func(ctx context.Context) (*trace.Store, error) {
		return OpenTraces(ctx, t, "", b.log)
	})
	if failure == nil || !b.hasRegistry || t.Dir != "" || errors.Is(failure, trace.ErrRefused) || errors.Is(failure, trace.ErrClockSkew) {
		return store, failure
	}
	driver, err := newS3Driver(t)
	if err != nil {
		return nil, failure
	}
	b.log.Warn("starting without the trace store; requests that need it fail until it is back", "error", failure)
	store = trace.NewStore(driver).WithClock(time.Now)
	b.postponed = append(b.postponed, func(ctx context.Context) error {
		_, err := store.Prepare(ctx)
		return err
	})
	return store, nil
}

// openTestedQueue connects to NATS, and puts a test message through it.
func openTestedQueue(ctx context.Context, cfg natsq.Config) (*natsq.Queue, error) {
	q, err := natsq.Open(ctx, cfg)
	if err != nil {
		return nil, QueueRefused(err)
	}
	err = q.Canary(ctx)
	if err == nil {
		return q, nil
	}
	q.Close()
	if mayBeStarting(err) {
		return nil, QueueRefused(err)
	}
	return nil, fmt.Errorf("%w: the configured NATS user must be able to publish atomic batches to JetStream "+
		"(nats-server 2.12 or later)", err)
}

func (b *backends) openQueue(ctx context.Context, cfg natsq.Config) (*natsq.Queue, error) {
	q, failure := tryService(ctx, b, func(ctx context.Context) (*natsq.Queue, error) {
		return openTestedQueue(ctx, cfg)
	})
	isElecting := errors.Is(failure, queue.ErrNoLeader) // it has answered, so the address is right
	canWait := isElecting || (b.hasRegistry && natsq.Unavailable(failure))
	if !canWait {
		return q, failure
	}
	b.log.Warn("starting without NATS; sweeps wait until it is back", "error", failure)
	q, err := natsq.OpenInBackground(ctx, cfg)
	b.postponed = append(b.postponed, func(ctx context.Context) error {
		if err := q.Prepare(ctx); err != nil {
			return err
		}
		return q.Canary(ctx)
	})
	return q, err
}

// checkWhenUp repeats the postponed checks until they pass, and returns when ctx ends.
func (b *backends) checkWhenUp(ctx context.Context) error {
	wait := backoff.Backoff{First: time.Second, Longest: 30 * time.Second}
	for len(b.postponed) > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait.Next()):
		}
		b.postponed = slices.DeleteFunc(b.postponed, func(check func(context.Context) error) bool {
			err := check(ctx)
			if err != nil && ctx.Err() == nil {
				b.log.Warn("NATS or the trace store is still unavailable", "error", err)
			}
			return err == nil
		})
	}
	<-ctx.Done()
	return nil
}
