//go:build long

package natsq_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// TestMoreThanOnePage: the server lists 100,000 subjects at a time, and Waiting
// must see the rest too. The tasks go in as atomic batches, synced.
func TestMoreThanOnePage(t *testing.T) {
	ctx := within(t, 3*patience) // a hundred thousand tasks
	url := server(t, natsserver.Config{})
	q := open(t, natsq.Config{URL: url, MaxTasks: 200_000})
	const count = 100_500
	task := queuetest.NewTask("1", 1, 7)
	tasks := make([]proto.Task, count)
	for i := range tasks {
		tasks[i] = task
		tasks[i].ID = proto.TaskID(fmt.Sprintf("s-%s-%d", task.CellID, i))
	}
	began := time.Now()
	for rest := tasks; len(rest) > 0; { // again, where a busy server took too long for one batch
		n, err := q.Publish(ctx, rest)
		if rest = rest[n:]; err != nil && ctx.Err() != nil {
			t.Fatalf("Publish: %d are left, %v", len(rest), err)
		}
	}
	t.Logf("%.0f tasks/s", count/time.Since(began).Seconds())
	ids, err := q.Waiting(ctx)
	if err != nil || len(ids) != count {
		t.Fatalf("Waiting: %d, %v, want %d", len(ids), err, count)
	}
	for _, i := range []int{0, 99_999, 100_000, count - 1} {
		if !ids[tasks[i].ID] {
			t.Errorf("task %d is not among them", i)
		}
	}
	began = time.Now()
	if n, err := q.Publish(ctx, tasks[:2000]); err != nil || n != 2000 {
		t.Fatalf("Publish again: %d, %v", n, err)
	}
	t.Logf("2000 known tasks again in %s", time.Since(began).Round(time.Millisecond))
	if st, err := q.Stats(ctx); err != nil || st.Tasks != count {
		t.Fatalf("Stats: %+v, %v, want %d tasks", st, err, count)
	}
}
