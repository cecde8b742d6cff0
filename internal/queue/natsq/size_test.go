package natsq_test

import (
	"errors"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
)

// TestPayloadLimit, at the server's own default: what just fits travels,
// one byte more is refused with the limit's name and without a retry.
func TestPayloadLimit(t *testing.T) {
	ctx := within(t, patience)
	q := open(t, natsq.Config{URL: server(t, natsserver.Config{})})
	r := queuetest.NewResult(queuetest.NewTask("1", 1, 7), "agent-1")
	fits := func(size int) error {
		tail := make([]byte, size)
		for i := range tail {
			tail[i] = 'x'
		}
		r.Fence++ // not the same report again
		r.Evidence.StderrTail = string(tail)
		return q.Report(ctx, r)
	}
	least, most := 1<<19, 1<<20
	for most-least > 1 {
		mid := (least + most) / 2
		switch err := fits(mid); {
		case err == nil:
			least = mid
		case errors.Is(err, queue.ErrTooLarge):
			most = mid
		default:
			t.Fatal(err)
		}
	}
	if least < 1<<20-4096 {
		t.Errorf("the largest tail is %d bytes, far below the limit of %d", least, 1<<20)
	}
}

func TestStats(t *testing.T) {
	ctx := within(t, patience)
	q := open(t, natsq.Config{URL: server(t, natsserver.Config{}), MaxTasks: 500})
	tasks := queuetest.Tasks("1", 5)
	if _, err := q.Publish(ctx, tasks); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		d, err := q.Next(ctx, tasks[0].Pool())
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			if err := d.Retry(ctx, time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		if err := q.Report(ctx, queuetest.NewResult(tasks[i], "agent-1")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := q.NextReport(ctx); err != nil {
		t.Fatal(err)
	}
	got, err := q.Stats(ctx)
	want := natsq.Stats{Tasks: 5, MaxTasks: 500, AckPending: 3, MaxAckPending: 500, Reports: 3, ReportsPending: 1}
	if err != nil || got != want {
		t.Fatalf("Stats: %+v, %v, want %+v", got, err, want)
	}
}
