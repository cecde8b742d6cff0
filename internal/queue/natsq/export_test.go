package natsq

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func (q *Queue) JetStream() jetstream.JetStream { return q.js }

// LookUpAfterElection is lookUpConsumer for a consumer that has had no leader for a long time.
func (q *Queue) LookUpAfterElection(ctx context.Context, s jetstream.Stream, name string) error {
	q.leaderless[name] = time.Now().Add(-time.Hour)
	_, err := q.lookUpConsumer(ctx, s, name)
	return err
}

// AckLimit is how long a publish waits for the server.
const AckLimit = ackLimit

// ForceReconnect drops the connection, as a restart of the server does.
func (q *Queue) ForceReconnect() error { return q.nc.ForceReconnect() }
