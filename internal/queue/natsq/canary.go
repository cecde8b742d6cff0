package natsq

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// canaryPrefix begins the subjects of canaries: of a pool that no stack has, so
// no agent pulls them. Each client has one subject, by its name: coordinators
// that start at the same time leave each other's alone.
const canaryPrefix = taskPrefix + "canary."

// Canary puts one message through the queue as tasks go, in an atomic batch that
// is on disk when it is acknowledged, reads it back, and removes it; it does the same
// with a consumer. It finds out at the start what would else be found out by the first sweep: a server
// that is too old, is full, has no quorum, or lets this user do less. One that
// an earlier start has left is removed too. It is for coordinators; what an
// agent may do, its own subjects say.
func (q *Queue) Canary(ctx context.Context) error {
	subject := q.canarySubject()
	return q.call(ctx, "test NATS", func(ctx context.Context) error {
		s, err := q.stream(ctx, TasksStream)
		if err != nil {
			return explainServer(err)
		}
		remove := func() error {
			if err := s.Purge(ctx, jetstream.WithPurgeSubject(subject)); err != nil {
				return fmt.Errorf("remove: %w", err)
			}
			return nil
		}
		if err := remove(); err != nil {
			return err
		}
		content := []byte("oomfleet canary " + rand.Text())
		if err := q.batch(ctx, []entry{{subject: subject, fence: "0", data: content}}); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		back, err := s.GetLastMsgForSubject(ctx, subject)
		if err == nil && !bytes.Equal(back.Data, content) {
			err = errors.New("the test message came back changed")
		}
		if err != nil {
			return errors.Join(fmt.Errorf("read back: %w", err), remove())
		}
		return errors.Join(q.tryConsumer(ctx, s, subject), remove())
	}, subject)
}

// tryConsumer makes a consumer as agents need it, and removes it: without one they
// get no task.
func (q *Queue) tryConsumer(ctx context.Context, s jetstream.Stream, subject string) error {
	name := "canary-" + strings.TrimPrefix(subject, canaryPrefix)
	if _, err := makeConsumer(ctx, s, jetstream.ConsumerConfig{Durable: name, FilterSubject: subject,
		AckPolicy: jetstream.AckExplicitPolicy, AckWait: q.cfg.Lease, MaxDeliver: -1, MaxAckPending: int(s.CachedInfo().Config.MaxMsgs),
		InactiveThreshold: time.Minute, // should it not be removed
	}); err != nil {
		return fmt.Errorf("create a NATS consumer, which agents need to get tasks: %w", err)
	}
	if err := s.DeleteConsumer(ctx, name); err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return fmt.Errorf("remove the consumer %s: %w", name, err)
	}
	return nil
}

func (q *Queue) canarySubject() string {
	name := sha256.Sum256([]byte(q.cfg.Name))
	return canaryPrefix + hex.EncodeToString(name[:8])
}

// Room stores one message as tasks are stored, and removes it. It fails with
// queue.ErrNoRoom, or with queue.ErrFull, where a task would: a server whose disk is
// full goes on answering all that only reads.
func (q *Queue) Room(ctx context.Context) error {
	subject := q.canarySubject()
	return q.call(ctx, "check that NATS can store messages", func(ctx context.Context) error {
		err := q.batch(ctx, []entry{{subject: subject, fence: "0", data: []byte("oomfleet canary")}})
		if err != nil && !isTaken(err) { // one that an earlier call could not remove
			return err
		}
		s, err := q.stream(ctx, TasksStream)
		if err != nil {
			return err
		}
		if err := s.Purge(ctx, jetstream.WithPurgeSubject(subject)); err != nil || !q.wasFull.Load() {
			return err
		}
		// A stream whose write has failed refuses all others until the server restarts.
		if err := q.publish(ctx, &nats.Msg{Subject: canaryReport}); err != nil {
			return err
		}
		err = q.Retire(ctx, "canary")
		q.wasFull.Store(err != nil)
		return err
	}, subject)
}

// canaryReport is the subject of a test message among the reports. NextReport drops it.
const canaryReport = resultPrefix + "canary"
