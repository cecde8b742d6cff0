//go:build long

package fleetbench

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// messageSize is about that of a task or a result.
const messageSize = 800

// rate is how often in a second so many goroutines do something, all together.
func rate(b *testing.B, goroutines int, do func() error) float64 {
	var done atomic.Int64
	var wg sync.WaitGroup
	errs, began := make([]error, goroutines), time.Now()
	for i := range goroutines {
		wg.Go(func() {
			for errs[i] == nil && time.Since(began) < 2*time.Second {
				errs[i] = do()
				done.Add(1)
			}
		})
	}
	wg.Wait()
	must(b, errors.Join(errs...))
	return float64(done.Load()) / time.Since(began).Seconds()
}

// bareQueue is the rate of a work queue on disk through nats.go alone.
func bareQueue(b *testing.B) float64 {
	_, url := startQueue(b, *fleetctl)
	conn, err := nats.Connect(url)
	must(b, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	must(b, err)
	ctx := b.Context()
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "bare", Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage})
	must(b, err)
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "all", AckPolicy: jetstream.AckExplicitPolicy})
	must(b, err)
	return rate(b, 2*agentsPerDriver, func() error {
		if _, err := js.Publish(ctx, "bare", make([]byte, messageSize)); err != nil {
			return err
		}
		message, err := consumer.Next()
		if err != nil {
			return err
		}
		return message.DoubleAck(ctx)
	})
}

// bareLog is the rate of raft's log alone.
func bareLog(b *testing.B) float64 {
	log, err := wal.Open(b.TempDir())
	must(b, err)
	defer log.Close()
	var index uint64
	return rate(b, 1, func() error {
		index++
		return log.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, messageSize)})
	})
}
