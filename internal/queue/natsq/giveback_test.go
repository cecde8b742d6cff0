package natsq_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// Fault: an agent tries to give a task back while its line is stalled, and the line recovers later. Then: the task is
// not released, since another agent could have it by then.
func TestTaskIsNotGivenBackLate(t *testing.T) {
	t.Parallel()
	ctx := within(t, patience)
	srv := startChild(t)
	wire := startProxy(t, srv.url)
	cutOff := open(t, natsq.Config{URL: wire.url()})
	other := open(t, natsq.Config{URL: srv.url})
	task := queuetest.NewTask("1", 1, 7)
	if _, err := other.Publish(ctx, []proto.Task{task}); err != nil {
		t.Fatal(err)
	}
	first, err := cutOff.Next(ctx, task.Pool())
	if err != nil {
		t.Fatal(err)
	}

	wire.stalled.Lock()
	err = first.Retry(within(t, 100*time.Millisecond), 0)
	wire.stalled.Unlock()
	if err == nil {
		t.Fatal("the task was given back over a stalled line")
	}
	if err := cutOff.Ping(ctx); err != nil { // whatever was waiting has now arrived
		t.Fatal(err)
	}
	if _, err := other.Next(within(t, time.Second), task.Pool()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the task was released after the call had failed: %v", err)
	}
}
