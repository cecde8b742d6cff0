package agent_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// neighbour is a process that a test switches on and off.
type neighbour struct{ atomic.Bool }

const neighbourReason = `process 42 ("train") holds 8.00 GiB of the GPU`

func (n *neighbour) Others() (probe.Others, error) {
	if !n.Load() {
		return probe.Others{}, nil
	}
	return probe.Others{Jobs: []probe.Job{{Process: probe.Process{PID: 42, Used: new(8 * proto.GiB)}, Name: "train"}}}, nil
}

func (f *fleet) startBeside(n *neighbour) *running {
	deps := f.deps()
	deps.Neighbours = n
	defer f.wait()
	return f.start(deps)
}

func TestYieldHandsTheTaskBack(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(time.Minute)
		task, other := f.task(1, proto.TaskProbe), &neighbour{}
		f.publish(task)
		defer f.startBeside(other).stop()
		other.Store(true)
		f.pass(500 * time.Millisecond)
		f.wantState(proto.AgentWaiting, neighbourReason)
		f.pass(10 * time.Minute)
		if got := f.steps("next", "retry", "ack", "report"); got != "next retry" {
			t.Errorf("steps: %s", got)
		}
		other.Store(false)
		f.pass(agent.DefaultResumeAfter - time.Second)
		f.wantRan(task.ID)
		if r := f.report(); r.Outcome != proto.OutcomePass {
			t.Errorf("result %+v", r)
		}
		f.wait()
		f.wantState(proto.AgentIdle, "")
	})
}

// TestNeighbourThatIsTooNewToBeSeen: between two looks, it neither gets company nor spoils a result.
func TestNeighbourThatIsTooNewToBeSeen(t *testing.T) {
	inFleet(t, func(f *fleet) {
		task, other := f.task(1, proto.TaskProbe), &neighbour{}
		f.card.run = func(context.Context, proto.Task) (probe.Observation, error) {
			other.Store(true)
			return probe.Observation{}, errors.New("the device quota could not be set up")
		}
		defer f.startBeside(other).stop()
		other.Store(true)
		f.publish(task)
		f.pass(time.Minute)
		f.wantRan()
		other.Store(false)
		f.pass(time.Minute)
		f.wantRan(task.ID)
		f.noReport()
		f.wantState(proto.AgentWaiting, neighbourReason)
	})
}

func TestDirectRunWaitsForAnIdleGPU(t *testing.T) {
	inFleet(t, func(f *fleet) {
		other := &neighbour{}
		other.Store(true)
		defer f.startBeside(other).stop()
		f.tell(f.direct(1, proto.TaskProbe))
		newest, order := f.direct(2, proto.TaskProbe)
		f.tell(newest, order)
		f.pass(10 * time.Second)
		f.wantState(proto.AgentWaiting, neighbourReason)
		other.Store(false)
		f.pass(time.Minute)
		f.wantRan(newest.ID)

		other.Store(true)
		f.pass(time.Second)
		f.tell(f.direct(3, proto.TaskProbe))
		f.pass(time.Minute)
		other.Store(false)
		f.pass(time.Minute)
		f.wantRan(newest.ID)
	})
}

func TestHealthCheckWaitsForAnIdleGPU(t *testing.T) {
	inFleet(t, func(f *fleet) {
		other := &neighbour{}
		f.card.run = func(context.Context, proto.Task) (probe.Observation, error) {
			return probe.Observation{}, errors.New("the runner died")
		}
		f.publish(f.task(1, proto.TaskProbe))
		defer f.startBeside(other).stop()
		other.Store(true)
		f.pass(time.Minute)
		before := f.steps("check")
		other.Store(false)
		if f.pass(time.Minute); before != "" || f.steps("check") != "check" {
			t.Errorf("checks: %q while busy, %q in all", before, f.steps("check"))
		}
	})
}
