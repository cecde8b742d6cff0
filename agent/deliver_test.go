package agent_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// slowTraces is a trace store that takes some time for an upload.
type slowTraces struct {
	agent.Traces
	takes atomic.Int64
}

func (s *slowTraces) PutTrace(ctx context.Context, events []allocator.Event, meta trace.Meta) (proto.TraceRef, error) {
	select {
	case <-ctx.Done():
		return proto.TraceRef{}, ctx.Err()
	case <-time.After(time.Duration(s.takes.Load())):
		return s.Traces.PutTrace(ctx, events, meta)
	}
}

// startWithSlowUploads starts an agent, and gives it a recording to make.
func (f *fleet) startWithSlowUploads(takes time.Duration) (*running, *slowTraces, proto.Task) {
	deps := f.deps()
	store := &slowTraces{Traces: deps.Traces}
	store.takes.Store(int64(takes))
	deps.Traces = store
	a := f.start(deps)
	task := f.task(1, proto.TaskRecord)
	f.publish(task)
	f.wait()
	return a, store, task
}

// takeOver takes a task as another agent would, which must be possible within half a minute.
func (f *fleet) takeOver(task proto.Task) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 29*time.Second)
	defer cancel()
	if _, err := f.queue.Next(ctx, task.Pool()); err != nil {
		f.Errorf("no other agent gets the task: %v", err)
	}
}

// Fault: an upload hangs. Then: the agent says so, gives the task back, takes no other, and delivers in the end.
func TestHangingUploadFreesItsTask(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a, store, task := f.startWithSlowUploads(24 * time.Hour)
		defer a.stop()
		f.takeOver(task)
		f.publish(f.task(2, proto.TaskProbe))
		f.pass(time.Minute)
		says := f.says()
		if says.State != proto.AgentQuarantined || !strings.Contains(says.Reason, "trace: no answer") {
			t.Errorf("says %+v", says)
		}
		if ran := f.ran(); len(ran) != 1 {
			t.Errorf("ran %v", ran)
		}
		store.takes.Store(0)
		if r := f.report(); r.Task != task.ID || r.Evidence.Trace == nil {
			t.Errorf("result %+v", r)
		}
	})
}

func TestUploadOverASlowLineSucceeds(t *testing.T) {
	inFleet(t, func(f *fleet) {
		a, _, task := f.startWithSlowUploads(5 * time.Minute)
		defer a.stop()
		if r := f.report(); r.Task != task.ID {
			t.Errorf("result %+v", r)
		}
		f.pass(2 * lease)
		f.lies(0)
		if ran := f.ran(); len(ran) != 1 {
			t.Errorf("ran %v", ran)
		}
	})
}

func TestDrainDoesNotWaitForAResultThatCannotBeDelivered(t *testing.T) {
	for _, after := range []time.Duration{time.Second, 10 * time.Minute} {
		inFleet(t, func(f *fleet) {
			a, _, task := f.startWithSlowUploads(24 * time.Hour)
			f.pass(after)
			a.Drain("a test", time.Hour)
			f.takeOver(task)
			select {
			case <-a.done:
			case <-time.After(30 * time.Second):
				t.Error("the agent is still there")
				a.stop()
			}
			if len(f.outbox()) != 2 {
				t.Errorf("the outbox holds %v", f.outbox())
			}
		})
	}
}
