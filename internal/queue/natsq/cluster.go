package natsq

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// safeReplicas is the fewest copies with which a stream outlives the loss of one server.
const safeReplicas = 3

const (
	// replicasRetry is how long the audit waits before it asks again for copies that NATS refused.
	replicasRetry = 30 * time.Second
	// consumerLimit is the part of requestLimit for a request that a consumer without a leader never answers.
	consumerLimit = 3 * time.Second
	// electionLimit allows for two elections of nats-server, which starts one after 4 to 9 seconds.
	electionLimit = 20 * time.Second
)

// clusterState is what a Queue remembers of a cluster's troubles.
type clusterState struct {
	// adjustAt is when to try adjustReplicas again; zero if it has not failed.
	adjustAt time.Time
	// leaderless says since when a consumer has had no leader.
	leaderless map[string]time.Time
}

// streamNames returns all streams of a fleet. A key-value bucket is a stream too.
func streamNames() []string { return []string{TasksStream, ResultsStream, "KV_" + PresenceBucket} }

// clustered reports whether the connected server is part of a JetStream cluster.
func (q *Queue) clustered() bool {
	enabled, _ := q.nc.ConnectedServerJetStream()
	return enabled && q.nc.ConnectedClusterName() != ""
}

// createReplicated calls create with the number of copies for a new stream. If the default
// is more than the cluster can place, the stream starts with one and adjustReplicas adds the others.
func (q *Queue) createReplicated(create func(replicas int) error) error {
	if q.cfg.Replicas == 0 && q.clustered() {
		if err := create(safeReplicas); !errors.As(err, new(*jetstream.APIError)) {
			return err
		}
	}
	return create(max(1, q.cfg.Replicas))
}

// adjustReplicas gives existing streams the configured number of copies; NATS does the same for
// their consumers. A refusal is only logged, since the queue works with the copies that it has.
func (q *Queue) adjustReplicas(ctx context.Context) {
	if !q.clustered() {
		return
	}
	var retryAt time.Time
	for _, name := range streamNames() {
		if err := q.adjustStream(ctx, name); err != nil {
			q.cfg.Log.Warn("cannot change the replicas of a NATS stream: start all servers of the cluster, or correct queue.replicas", "stream", name, "error", err)
			retryAt = time.Now().Add(replicasRetry)
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.adjustAt = retryAt
}

func (q *Queue) adjustStream(ctx context.Context, name string) error {
	s, err := q.js.Stream(ctx, name)
	if err != nil {
		return err
	}
	cfg := s.CachedInfo().Config
	want := cmp.Or(q.cfg.Replicas, max(cfg.Replicas, safeReplicas))
	if cfg.Replicas == want {
		return nil
	}
	cfg.Replicas = want
	_, err = q.js.UpdateStream(ctx, cfg)
	return err
}

// retryReplicas repeats adjustReplicas some time after it has failed.
func (q *Queue) retryReplicas(ctx context.Context) {
	q.mu.Lock()
	due := !q.adjustAt.IsZero() && time.Now().After(q.adjustAt)
	q.mu.Unlock()
	if due {
		q.adjustReplicas(ctx)
	}
}

// hasNoLeader reports whether err comes from a cluster that is reachable, but in which no server leads the stream.
func (q *Queue) hasNoLeader(err error) bool {
	switch {
	case !q.clustered():
		return false
	case errors.As(err, new(*jetstream.APIError)):
		return hasCode(err, codeUnavailable, codeNotLeader, codeStreamOffline, codeConsumerOffline)
	case timedOut(err):
		return q.isLineSound()
	}
	return errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrNoStreamResponse)
}

// lookUpConsumer returns a consumer of a stream that has just answered. NATS copies consumers some
// time after their stream, so the loss of one server can leave one without a leader for good. Such
// a consumer is removed, and the one that replaces it delivers all messages that are not acked.
func (q *Queue) lookUpConsumer(ctx context.Context, s jetstream.Stream, name string) (jetstream.Consumer, error) {
	if !q.clustered() {
		return s.Consumer(ctx, name)
	}
	limited, cancel := context.WithTimeout(ctx, consumerLimit)
	defer cancel()
	consumer, err := s.Consumer(limited, name)
	if ctx.Err() != nil || !q.staysLeaderless(name, q.hasNoLeader(err)) {
		return consumer, err
	}
	q.cfg.Log.Warn("NATS consumer has no leader, recreating it", "consumer", name)
	limited, cancel = context.WithTimeout(ctx, consumerLimit)
	defer cancel()
	return nil, errors.Join(err, q.reset(limited, s, name))
}

// staysLeaderless notes a consumer's state, and reports whether it has had no leader for longer than an election.
func (q *Queue) staysLeaderless(name string, leaderless bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	since, seen := q.leaderless[name]
	overdue := leaderless && seen && time.Since(since) > electionLimit
	if !leaderless || overdue {
		delete(q.leaderless, name)
	} else if !seen {
		q.leaderless[name] = time.Now()
	}
	return overdue
}
