package natsq

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/queue"
)

// watch looks after one wait: what to do when a pull brought nothing.
type watch struct {
	q        *Queue
	src      source
	strikes  int // pulls in a row that ended empty while messages wait
	failures backoff.Backoff
}

const (
	shortestPause = 50 * time.Millisecond
	longestPause  = 2 * time.Second
	// noConsumerPause is the longest for an agent whose pool has no consumer yet:
	// its first task may come at any moment.
	noConsumerPause = 500 * time.Millisecond
)

// empty is called after each pull without a message, with its error if it had
// one. Its own error ends the wait.
func (w *watch) empty(ctx context.Context, cons pullConsumer, err error) error {
	if err == nil {
		w.failures.Reset()
		if err = w.inspect(ctx, cons); err == nil || errors.Is(err, errReconnected) {
			return nil
		}
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline && !time.Now().Before(deadline) {
		<-ctx.Done() // the client goes by the clock, and on a busy machine the context's timer fires later
	}
	if ctx.Err() != nil { // the caller's wait ended during the request, which says nothing about NATS
		return context.Cause(ctx)
	}
	if !w.q.cfg.Agent || !errors.Is(err, jetstream.ErrNoHeartbeat) { // an overloaded server needs no look-up from each agent
		w.q.forget(w.src)
	}
	first, log := !w.failures.Failing(), w.q.cfg.Log.With("consumer", w.src.durable, "error", err)
	w.failures.Longest = longestPause
	if missing := errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrStreamNotFound); missing && w.q.cfg.Agent {
		w.failures.Longest = noConsumerPause
		if first {
			log.Info("no coordinator has published a task for this GPU and driver yet")
		}
	} else if first {
		log.Warn("queue pull failed, trying again")
	}
	if errors.Is(err, jetstream.ErrNoHeartbeat) || errors.Is(err, context.DeadlineExceeded) {
		w.probe(ctx)
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(w.failures.Next()):
	}
	if w.q.nc.IsClosed() {
		return queue.ErrClosed
	}
	return nil
}

// inspect finds a consumer that will never deliver: one that is ahead of its
// stream after a crash, or one that is silent while messages wait. An agent may
// not mend it; the coordinators' audit does, see repairConsumers. Nor does it look:
// for each look the server goes through all waiting pulls, which 2,000 idle agents would overload.
func (w *watch) inspect(ctx context.Context, cons pullConsumer) error {
	if w.q.cfg.Agent {
		return nil
	}
	scoped, end := w.q.scope(ctx, true)
	defer end()
	ctx, cancel := context.WithTimeout(scoped, requestLimit)
	defer cancel()
	info, err := cons.Info(ctx)
	if err != nil {
		return lost(scoped, err)
	}
	s, err := w.q.stream(ctx, w.src.stream)
	if err != nil {
		return lost(scoped, err)
	}
	log := w.q.cfg.Log.With("consumer", w.src.durable)
	if last := s.CachedInfo().State.LastSeq; ahead(info, last) {
		log.Warn("consumer is ahead of its stream, recreating it", "delivered", info.Delivered.Stream,
			"ack_floor", info.AckFloor.Stream, "last", last)
		return w.q.reset(ctx, s, w.src.durable)
	}
	if info.NumPending == 0 || info.Paused {
		w.strikes = 0
		return nil
	}
	w.strikes++
	log.Warn("NATS has queued messages but delivers none, pulling again", "pending", info.NumPending, "strike", w.strikes)
	if w.strikes < strikesBeforeReset {
		return nil
	}
	w.strikes = 0
	log.Warn("NATS consumer does not respond, recreating it")
	return w.q.reset(ctx, s, w.src.durable)
}

// ahead reports whether a consumer waits for messages that the stream, whose
// last one is given, has never had: it was damaged in a crash.
func ahead(info *jetstream.ConsumerInfo, last uint64) bool {
	return info.Delivered.Stream > last || info.AckFloor.Stream > last
}

// reset removes a consumer, to be made anew by whoever may and needs it next.
func (q *Queue) reset(ctx context.Context, s jetstream.Stream, durable string) error {
	q.forget(source{durable: durable})
	err := s.DeleteConsumer(ctx, durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil // another agent was faster
	}
	return err
}

// probe looks whether the connection is alive after missed heartbeats or a look
// at the consumer without an answer, and
// replaces one that swallows what it is given.
func (w *watch) probe(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	err := w.q.nc.FlushWithContext(limited)
	if ctx.Err() != nil || !timedOut(err) {
		return
	}
	w.q.cfg.Log.Warn("NATS does not respond, reconnecting")
	if err := w.q.nc.ForceReconnect(); err != nil {
		w.q.cfg.Log.Warn("cannot reconnect to NATS", "error", err)
	}
}
