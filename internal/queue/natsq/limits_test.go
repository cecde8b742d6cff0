package natsq_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
)

// TestServerLimits: an operator's server may take fewer messages in one batch than
// nats-server does by default, and allow fewer unacked ones than a stream holds. The
// tasks get to their agent all the same.
func TestServerLimits(t *testing.T) {
	ctx := within(t, patience)
	url := server(t, natsserver.Config{MaxBatch: 4})
	first := open(t, natsq.Config{URL: url})
	js := operator(t, url)
	s, err := js.Stream(ctx, natsq.TasksStream)
	if err != nil {
		t.Fatal(err)
	}
	limited := s.CachedInfo().Config
	limited.ConsumerLimits = jetstream.StreamConsumerLimits{MaxAckPending: 7}
	if _, err := js.UpdateStream(ctx, limited); err != nil {
		t.Fatal(err)
	}
	tasks := queuetest.Tasks("1", 18)
	if n, err := first.Publish(ctx, tasks); n != len(tasks) || err != nil {
		t.Fatalf("published %d, %v", n, err)
	}
	if ids, err := first.Waiting(ctx); err != nil || len(ids) != len(tasks) {
		t.Fatalf("%d tasks wait, %v", len(ids), err)
	}
	agent := open(t, natsq.Config{URL: url, Lease: time.Minute, Agent: true})
	for range tasks {
		d, err := agent.Next(ctx, tasks[0].Pool())
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Ack(ctx); err != nil {
			t.Fatal(err)
		}
	}
	// One that has the limit already is found again, by another coordinator too.
	if _, err := open(t, natsq.Config{URL: url}).Publish(ctx, tasks[:1]); err != nil {
		t.Fatal(err)
	}
	if _, err := agent.Next(ctx, tasks[0].Pool()); err != nil {
		t.Fatal(err)
	}
}

// TestStreamOfOldServer: a stream that an older server made without atomic batches
// is given them, with the tasks that lie in it.
func TestStreamOfOldServer(t *testing.T) {
	ctx := within(t, patience)
	url := server(t, natsserver.Config{})
	js := operator(t, url)
	old := jetstream.StreamConfig{Name: natsq.TasksStream, Subjects: []string{"oomfleet.task.>"}, Retention: jetstream.WorkQueuePolicy,
		Discard: jetstream.DiscardNew, MaxMsgs: 100}
	if _, err := js.CreateStream(ctx, old); err != nil {
		t.Fatal(err)
	}
	q := open(t, natsq.Config{URL: url})
	if err := q.Canary(ctx); err != nil {
		t.Error(err)
	}
	if n, err := q.Publish(ctx, queuetest.Tasks("1", 3)); n != 3 || err != nil {
		t.Errorf("published %d, %v", n, err)
	}
}

// TestOldServer: a server without atomic batches is refused by its version, before
// anything is asked of it.
func TestOldServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	said := make(chan string, 1)
	go func() { // ends with its client
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, `INFO {"server_id":"old","version":"2.11.10","headers":true,"max_payload":1048576,"proto":1}`+"\r\n")
		var all strings.Builder
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			all.WriteString(lines.Text() + "\n")
			if lines.Text() == "PING" {
				fmt.Fprint(conn, "PONG\r\n")
			}
		}
		said <- all.String()
	}()
	_, err = natsq.Open(within(t, patience), natsq.Config{URL: "nats://" + l.Addr().String()})
	if err == nil || !strings.Contains(err.Error(), "nats-server 2.11.10, but 2.12 or later is required") || !natsq.Answered(err) {
		t.Errorf("%v", err)
	}
	if all := <-said; strings.Contains(all, "$JS.API.STREAM.CREATE") {
		t.Errorf("a stream was made:\n%s", all)
	}
}

// TestUnserved: where the server refuses the consumer by which agents get their
// tasks, a start fails, and a running fleet is told of it until it has one.
func TestUnserved(t *testing.T) {
	ctx := within(t, patience)
	url := server(t, natsserver.Config{})
	q := open(t, natsq.Config{URL: url})
	s, err := operator(t, url).Stream(ctx, natsq.TasksStream)
	if err != nil {
		t.Fatal(err)
	}
	// A work queue has one consumer for each subject, and somebody has made this one.
	if _, err := s.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "somebody", FilterSubject: "oomfleet.task.>", AckPolicy: jetstream.AckExplicitPolicy}); err != nil {
		t.Fatal(err)
	}
	if err := q.Canary(ctx); err == nil || !strings.Contains(err.Error(), "create a NATS consumer, which agents need to get tasks") {
		t.Errorf("the canary says %v", err)
	}
	if err := q.Unserved(); err != nil {
		t.Errorf("an empty queue: %v", err)
	}
	if _, err := q.Publish(ctx, queuetest.Tasks("1", 2)); err != nil {
		t.Fatal(err)
	}
	if err := q.Unserved(); err == nil || !strings.Contains(err.Error(), "agents cannot get their queued tasks") {
		t.Errorf("%v", err)
	}
	if err := s.DeleteConsumer(ctx, "somebody"); err != nil {
		t.Fatal(err)
	}
	if _, err := q.Waiting(ctx); err != nil || q.Unserved() != nil {
		t.Errorf("%v, %v", err, q.Unserved())
	}
	if err := q.Canary(ctx); err != nil {
		t.Error(err)
	}
}
