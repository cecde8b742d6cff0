package natsq_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
)

// Fault: a restore opens a task again whose result was taken already, and the second run ends exactly as the first.
// Then: that result arrives too, while a repeated report of either run is stored once.
func TestEqualResultOfATaskThatWasPublishedAgainArrives(t *testing.T) {
	t.Parallel()
	ctx := within(t, patience)
	q := open(t, natsq.Config{URL: server(t, natsserver.Config{SyncLater: true})})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	tasks := queuetest.Tasks("1", 1)
	result := queuetest.NewResult(tasks[0], "agent")
	for run := 1; run <= 2; run++ {
		_, err := q.Publish(ctx, tasks)
		check(err)
		delivery, err := q.Next(ctx, tasks[0].Pool())
		check(err)
		check(q.Report(ctx, result))
		check(q.Report(ctx, result))
		check(delivery.Ack(ctx))
		pending, err := q.ReportsPending(ctx)
		check(err)
		if pending != run {
			t.Fatalf("after run %d, %d results are stored", run, pending)
		}
	}
}
