package natsq_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func consumerInfo(t *testing.T, js jetstream.JetStream, pool proto.Pool) *jetstream.ConsumerInfo {
	t.Helper()
	consumer, err := js.Consumer(t.Context(), natsq.TasksStream, "pool-"+string(pool))
	check(t, err)
	return consumer.CachedInfo()
}

// takeTask takes and acks one task.
func takeTask(ctx context.Context, q *natsq.Queue, pool proto.Pool) (proto.TaskID, error) {
	d, err := q.Next(ctx, pool)
	if err != nil {
		return "", err
	}
	task, _ := d.Task()
	return task.ID, d.Ack(ctx)
}

// TestManyIdleAgents: more agents than the server's default of 512 wait at once, and each gets a task.
func TestManyIdleAgents(t *testing.T) { waitInCrowd(t, 600, 1, 0) }

// waitInCrowd lets agents, spread over so many connections, wait for a while, and then gives each a task.
func waitInCrowd(t *testing.T, agents, connections int, idle time.Duration) {
	var warnings bytes.Buffer // the handler has a lock, and nobody logs any more when it is read
	log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	t.Cleanup(func() {
		if warnings.Len() > 0 {
			t.Errorf("%d warnings: %.500s", bytes.Count(warnings.Bytes(), []byte("\n")), &warnings)
		}
	})
	url := server(t, natsserver.Config{Log: log})
	coordinator, js := open(t, natsq.Config{URL: url, Log: log}), operator(t, url)
	tasks := queuetest.Tasks("580", agents+1)
	pool := tasks[0].Pool()
	ctx, cancel := context.WithTimeout(t.Context(), idle+patience)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	_, err := coordinator.Publish(ctx, tasks[:1])
	check(t, err)
	_, err = takeTask(ctx, coordinator, pool)
	check(t, err)

	taken := make(chan error, agents)
	for range connections {
		q := open(t, natsq.Config{URL: url, Agent: true, Log: log})
		for range agents / connections {
			waiting.Go(func() {
				_, err := takeTask(ctx, q, pool)
				taken <- err
			})
		}
	}
	for tick, end := time.Tick(100*time.Millisecond), time.Now().Add(idle); time.Now().Before(end) || consumerInfo(t, js, pool).NumWaiting < agents; <-tick {
		if ctx.Err() != nil {
			t.Fatalf("only %d of %d agents wait", consumerInfo(t, js, pool).NumWaiting, agents)
		}
	}
	for _, batch := range [][]proto.Task{tasks[1:2], tasks[2:]} {
		began := time.Now()
		_, err = coordinator.Publish(ctx, batch)
		check(t, err)
		for range batch {
			check(t, <-taken)
		}
		t.Logf("%d agents: %d tasks were published, taken and acked in %v", agents, len(batch), time.Since(began))
	}
}
