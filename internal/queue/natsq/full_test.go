package natsq_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// room lets a server write that many bytes into each file: with 0 it finds what
// it would find on a full disk.
func (c *child) room(bytes uint64) {
	c.t.Helper()
	if err := unix.Prlimit(c.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil); err != nil {
		c.t.Fatal(err)
	}
}

// TestServerDiskFull: what the server cannot write is refused with words that say
// so, whether the server answers with others or not at all, and is taken once it
// can, for results after a start of the server.
//
// Fault: room on the NATS server's disk. Then: what it cannot store is refused with words that say
// so, whether it answers or not; the status screens and oomfleet_part_refuses show it; nothing
// else of the leader's work waits. Results go in again once NATS has restarted.
func TestServerDiskFull(t *testing.T) {
	t.Parallel() // the server does not answer for ackLimit
	srv := startChild(t)
	q := open(t, natsq.Config{URL: srv.url})
	ctx := within(t, patience)
	var tasks []proto.Task
	for i := range 6 {
		tasks = append(tasks, queuetest.NewTask("1", i, proto.Fence(7+i)))
	}
	if n, err := q.Publish(ctx, tasks[:2]); n != 2 || err != nil {
		t.Fatal(n, err)
	}
	if err := errors.Join(q.Room(ctx), q.Room(ctx)); err != nil {
		t.Errorf("with room: %v", err)
	}
	srv.room(0)
	if err := q.Room(ctx); !errors.Is(err, queue.ErrNoRoom) {
		t.Errorf("room: %v", err)
	}
	n, err := q.Publish(ctx, tasks[2:])
	if n != 0 || !errors.Is(err, queue.ErrNoRoom) || !strings.Contains(err.Error(), "cannot store messages: ") {
		t.Errorf("tasks: %d, %v", n, err)
	}
	result := queuetest.NewResult(tasks[0], "gpu-1")
	err = q.Report(ctx, result)
	if !errors.Is(err, queue.ErrNoRoom) || !strings.Contains(err.Error(), srv.url) {
		t.Errorf("result: %v", err)
	}
	srv.room(1 << 20) // enough for these messages, too little for the server to restart itself
	if n, err := q.Publish(ctx, tasks); n != len(tasks) || err != nil {
		t.Errorf("with room again: %d, %v", n, err)
	}
	if waiting, err := q.Waiting(ctx); len(waiting) != len(tasks) || err != nil {
		t.Errorf("%d tasks wait, %v", len(waiting), err)
	}
	if err := q.Room(ctx); err == nil {
		t.Error("results are still refused, and Room does not say so")
	}
	srv.room(unix.RLIM_INFINITY)
	if err := again(ctx, func(ctx context.Context) error { return q.Report(ctx, result) }); err != nil {
		t.Errorf("with room again, and started again: %v", err)
	}
	if err := q.Room(ctx); err != nil {
		t.Errorf("room after the restart: %v", err)
	}
}

func TestALostConnectionIsNotAFullDisk(t *testing.T) {
	t.Parallel() // no answer comes for ackLimit
	wire := startProxy(t, startChild(t).url)
	q := open(t, natsq.Config{URL: wire.url()})
	task := queuetest.NewTask("1", 1, 7)
	wire.cutAt(string(task.ID))
	_, err := q.Publish(within(t, patience), []proto.Task{task})
	if !errors.Is(err, queue.ErrNoAnswer) || errors.Is(err, queue.ErrNoRoom) {
		t.Errorf("the task was lost with its connection, and the error is: %v", err)
	}
}

// Fault: the line drops packets for as long as a publish waits, and is back just then. Then: NATS is not blamed.
func TestAStalledLineIsNotAFullDisk(t *testing.T) {
	t.Parallel() // no answer comes for ackLimit
	wire := startProxy(t, startChild(t).url)
	q := open(t, natsq.Config{URL: wire.url()})
	wire.stalled.Lock()
	time.AfterFunc(natsq.AckLimit+200*time.Millisecond, wire.stalled.Unlock)
	err := q.Report(within(t, patience), queuetest.NewResult(queuetest.NewTask("1", 1, 7), "gpu-1"))
	if !errors.Is(err, queue.ErrNoAnswer) {
		t.Errorf("the error is: %v", err)
	}
}

// Fault: a full disk lets NATS record an acknowledgement but not remove the message. Then: the
// audit finds the message and has it delivered again.
func TestStrandedReport(t *testing.T) {
	t.Parallel()
	srv := startChild(t)
	q := open(t, natsq.Config{URL: srv.url, ReportLease: time.Second})
	ctx := within(t, patience)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(q.Report(ctx, queuetest.NewResult(queuetest.NewTask("1", 1, 7), "gpu-1")))
	_, err := q.NextReport(ctx)
	must(err)
	// This too moves the consumer past a report that stays in the stream.
	_, err = operator(t, srv.url).ResetConsumerToSequence(ctx, natsq.ResultsStream, "intake", 2)
	must(err)
	delivered := make(chan error, 1)
	go func() {
		_, err := q.NextReport(ctx)
		delivered <- err
	}()
	for audit := time.Tick(200 * time.Millisecond); ; {
		select {
		case err := <-delivered:
			must(err)
			return
		case <-audit:
			if n, err := q.ReportsPending(ctx); n == 0 && err == nil {
				t.Fatal("no report was stranded")
			}
		}
	}
}
