package natsq

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// strandedSince is when a consumer was first seen with stranded messages, and how many
// deliveries it had made by then.
type strandedSince struct {
	at        time.Time
	delivered uint64
}

// hasStranded reports whether a stream stores messages that its consumer neither has
// pending nor waits to have acknowledged. A full disk causes this: the consumer's file
// records an acknowledgement and the stream's file does not. The two counts are read
// at different moments, so the difference has to last.
func (q *Queue) hasStranded(info *jetstream.ConsumerInfo, stored uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	since, seen := q.stranded[info.Name]
	switch {
	case stored <= info.NumPending+uint64(info.NumAckPending):
		delete(q.stranded, info.Name)
	case !seen || since.delivered != info.Delivered.Consumer:
		q.stranded[info.Name] = strandedSince{time.Now(), info.Delivered.Consumer}
	case time.Since(since.at) > q.cfg.ReportLease:
		delete(q.stranded, info.Name)
		return true
	}
	return false
}

// redeliverStrandedReports removes the consumer of reports if it has stranded some. The
// next pull makes a new one, which starts at the oldest report.
func (q *Queue) redeliverStrandedReports(ctx context.Context, results jetstream.Stream) error {
	name := q.resultSource().durable
	consumer, err := q.lookUpConsumer(ctx, results, name)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil
	}
	if err != nil || !q.hasStranded(consumer.CachedInfo(), results.CachedInfo().State.Msgs) {
		return err
	}
	q.cfg.Log.Warn("consumer has skipped stored reports, recreating it", "consumer", name)
	return q.reset(ctx, results, name)
}
