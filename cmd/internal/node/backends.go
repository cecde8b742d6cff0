package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/storage/raftnode"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// startCheckWithin is how long a coordinator that has a registry to serve waits for NATS or S3.
const startCheckWithin = 5 * time.Second

// backends opens NATS and the trace store for a coordinator. One that has data starts whatever they say, since
// schedulers need its answers, and repeats the tests in the background. A first start fails on wrong keys or settings.
// That of a new fleet, where a wrong address is likelier than an outage, also fails if a service has not answered
// within startWait.
type backends struct {
	log     *slog.Logger
	hasData bool
	// hasRegistry also holds for an empty coordinator that is about to join a fleet.
	hasRegistry bool
	// postponed are the tests that have yet to pass.
	postponed []func(context.Context) error
	// queueFailure is the last error of the postponed test of NATS.
	queueFailure atomic.Pointer[error]
}

func newBackends(me config.Coordinator, log *slog.Logger) *backends {
	hasData := raftnode.HasData(me.DataDir)
	return &backends{log: log, hasData: hasData, hasRegistry: me.Join || hasData}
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
		return unlessStuck(ctx, func() (*trace.Store, error) { return openTraces(ctx, t, "", !b.hasRegistry, b.log) })
	})
	isRefusal := errors.Is(failure, trace.ErrRefused) || errors.Is(failure, trace.ErrClockSkew)
	canWait := b.hasData || (b.hasRegistry && !isRefusal)
	if failure == nil || !canWait {
		return store, failure
	}
	driver, err := newUntriedDriver(t)
	if err != nil {
		return nil, failure
	}
	b.log.Warn("starting without the trace store; requests that need it fail until it is back", "error", failure)
	store = trace.NewStore(driver).WithClock(time.Now)
	b.postponed = append(b.postponed, func(ctx context.Context) error {
		_, err := unlessStuck(ctx, func() (struct{}, error) { return struct{}{}, store.Canary(ctx) })
		return err
	})
	return store, nil
}

// stuckAfter is how long a call may go on after its context has ended. One that heeds it has a better error to give.
const stuckAfter = time.Second

// unlessStuck leaves a call behind that outlasts its context, as one to a dead network folder does.
func unlessStuck[T any](ctx context.Context, call func() (T, error)) (none T, _ error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := call()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-done:
		return r.value, r.err
	case <-time.After(stuckAfter):
		return none, fmt.Errorf("open the trace store: %w", errStoreSilent)
	}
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
	q.Close() //nolint:errcheck // the canary's error says more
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
	isOutage := b.hasRegistry && natsq.Unavailable(failure)
	canWait := isElecting || isOutage || b.hasData
	if failure == nil || !canWait {
		return q, failure
	}
	q, err := natsq.OpenInBackground(ctx, cfg)
	if err != nil { // its own files or settings are wrong
		return nil, failure
	}
	b.log.Warn("starting without NATS; this coordinator runs no sweeps until it can use it", "error", failure)
	b.queueFailure.Store(&failure)
	b.postponed = append(b.postponed, func(ctx context.Context) error {
		err := q.Prepare(ctx)
		if err == nil {
			err = q.Canary(ctx)
		}
		b.queueFailure.Store(&err)
		return err
	})
	return q, nil
}

// queueRefusal returns why NATS has not passed the test of the start yet, unless it is only down or full.
func (b *backends) queueRefusal() error {
	failure := b.queueFailure.Load()
	if failure == nil || natsq.Unavailable(*failure) {
		return nil
	}
	return *failure
}

// checkQueue reports what would have stopped a first start, such as missing rights or a stream with wrong settings.
func (b *backends) checkQueue(context.Context) health.Report {
	refusal := b.queueRefusal()
	if refusal == nil {
		return health.Report{}
	}
	return health.Report{Findings: []health.Finding{health.QueueRefusal(refusal)}}
}

// checkWhenUp repeats the postponed tests until they pass, and returns when ctx ends.
func (b *backends) checkWhenUp(ctx context.Context) error {
	var testing sync.WaitGroup
	for _, test := range b.postponed {
		testing.Go(func() { b.repeatUntilPassed(ctx, test) })
	}
	testing.Wait()
	<-ctx.Done()
	return nil
}

func (b *backends) repeatUntilPassed(ctx context.Context, test func(context.Context) error) {
	wait := backoff.Backoff{First: time.Second, Longest: 15 * time.Second}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait.Next()):
		}
		err := test(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		b.log.Warn("NATS or the trace store is still unavailable", "error", err)
	}
}
