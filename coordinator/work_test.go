package coordinator

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// readCounter is a registry that counts the records which are read of its views.
type readCounter struct {
	*coordinatortest.Replica
	reads atomic.Int64
}

func (r *readCounter) View() registry.View {
	v := r.Replica.View()
	v.Records = v.Records.Counting(&r.reads)
	return v
}

// workOfSweep settles so many lengths under two drivers, with a round of the leader
// and a look of somebody who waits after every result, and an audit after every tenth.
// It returns the work of a cell. Nothing goes on at once, so the counts repeat.
func workOfSweep(t *testing.T, lengths int) map[string]float64 {
	f := newFleet(t)
	f.cfg.TasksPerPool = 8
	reg, published := &readCounter{Replica: f.registry}, make(chan []proto.Task, 1000)
	c, err := New(f.cfg, Deps{Registry: reg, Queue: &spied{f.queue, published}, Traces: f.traces, Metrics: f.metrics})
	if err != nil {
		t.Fatal(err)
	}
	var axis []string
	for i := range lengths {
		axis = append(axis, fmt.Sprint(2000+2*i))
	}
	text := strings.Replace(source("["+strings.Join(axis, ",")+"]"), `"`+driver+`"`, `["580.1", "590.1"]`, 1)
	reply, err := c.Submit(f.ctx, SubmitRequest{Source: text, Origin: proto.OriginMeasured})
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	term, sweep := c.NewTerm(func(work func()) { work() }), reg.View().Sweeps[reply.Matrix.ID]
	var waiter registry.Tally
	var queued []proto.Task
	for round := 0; waiter.Summary(reg.View(), sweep).Counts.Certified < 2*lengths; round++ {
		if _, err := term.Round(f.ctx, round%10 == 0); err != nil || round > 20*lengths {
			t.Fatalf("round %d: %v, %+v", round, err, reg.View().SweepList())
		}
		for len(published) > 0 {
			queued = append(queued, <-published...)
		}
		if len(queued) > 0 {
			if err := runAsExpected(f.ctx, c, f.queue, queued[0].Pool()); err != nil {
				t.Fatal(err)
			}
			queued = queued[1:]
		}
	}
	runtime.ReadMemStats(&after)
	work := map[string]float64{"records read": float64(reg.reads.Load()), "log entries": float64(reg.View().AppliedIndex),
		"programs replayed": float64(c.predict.Programs().Answers.Made()), "KiB allocated": float64(after.TotalAlloc-before.TotalAlloc) / 1024}
	families, err := f.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "oomfleet_plan_examined_total" {
			work["looks of the planner"] = family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	for name := range work {
		work[name] /= float64(2 * lengths)
	}
	return work
}

// runAsExpected takes a pool's next task and commits what was predicted of it.
func runAsExpected(ctx context.Context, c *Coordinator, q queue.Queue, pool proto.Pool) error {
	d, err := q.Next(ctx, pool)
	if err != nil {
		return err
	}
	task, err := d.Task()
	if err != nil {
		return err
	}
	r := runOf(task, "agent-1")
	if r.Outcome = proto.OutcomePass; task.Expect == proto.ExpectFail {
		r.Outcome = proto.OutcomeOOMQuota
	}
	if err := c.commit(ctx, r); err != nil {
		return err
	}
	return d.Ack(ctx)
}

// The short form of make bench-fleet: it counts work instead of time.
func TestWorkOfACellDoesNotGrowWithTheSweep(t *testing.T) {
	small, large := workOfSweep(t, 100), workOfSweep(t, 1000)
	for _, name := range []string{"records read", "looks of the planner", "programs replayed", "log entries", "KiB allocated"} {
		t.Logf("%s a cell: %.2f of 200 cells, %.2f of 2,000", name, small[name], large[name])
		if small[name] == 0 || large[name] > small[name]*4/3 {
			t.Errorf("%s: it grows with the sweep, or is not counted", name)
		}
	}
	if n := large["programs replayed"]; n > 0.5 {
		t.Errorf("%.2f replays a cell, where two drivers can share each", n)
	}
}
