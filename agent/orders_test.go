package agent_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/proto"
)

const agentID = "gpu-4f2a"

// direct makes a task for a check, and the message that sends it to the agent.
func (f *fleet) direct(number int, kind proto.TaskKind) (proto.Task, proto.Control) {
	task := f.task(number, kind)
	task.Cell.Torch = "1.0.0" // not the agent's
	task.CellID = task.Cell.ID()
	task.ID = proto.TaskID(fmt.Sprintf("c-%s-%d", task.CellID, number))
	return task, proto.Control{Runs: []proto.DirectRun{{Task: task, Agents: []proto.AgentID{"another", agentID}}}}
}

func (f *fleet) wantRan(want ...proto.TaskID) {
	f.Helper()
	if got := f.ran(); !slices.Equal(got, want) {
		f.Errorf("ran %v, want %v", got, want)
	}
}

func (f *fleet) wantState(state proto.AgentState, reason string) {
	f.Helper()
	if says := f.says(); says.State != state || says.Reason != reason {
		f.Errorf("it is %s (%q), want %s (%q)", says.State, says.Reason, state, reason)
	}
}

func TestDirectRunIsRunOnce(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(time.Minute)
		defer f.start(f.deps()).stop()
		f.wait()
		task, order := f.direct(1, proto.TaskRecord)
		f.tell(task, proto.Control{Runs: []proto.DirectRun{{Task: task, Agents: []proto.AgentID{"another"}}}})
		f.wantRan()
		f.tell(task, order)
		if says := f.says(); says.State != proto.AgentBusy || says.Task != task.ID {
			t.Errorf("it says %+v", says)
		}
		for range 30 {
			f.pass(5 * time.Second)
			f.tell(task, order)
		}
		if r := f.report(); r.Task != task.ID || r.Agent != agentID || r.Outcome != proto.OutcomePass || r.Evidence.Trace == nil {
			t.Errorf("result %+v", r)
		}
		f.wantRan(task.ID)
		f.wantState(proto.AgentIdle, "")
		order.Runs[0].Task.Fence++
		f.tell(task, order)
		f.wantRan(task.ID, task.ID)
	})
}

func TestDirectRunGoesBeforeTheQueue(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(10 * time.Second)
		first, second := f.task(1, proto.TaskProbe), f.task(2, proto.TaskProbe)
		f.publish(first, second)
		defer f.start(f.deps()).stop()
		f.wait()
		invalid, order := f.direct(3, proto.TaskProbe)
		order.Runs[0].Task.Quota = 0
		f.tell(invalid, order)
		task, order := f.direct(4, proto.TaskProbe)
		f.tell(task, order)
		f.pass(time.Minute)
		f.wantRan(first.ID, task.ID, second.ID)
		f.lies(0)
	})
}

func TestDirectRunThatNobodyWants(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(5 * time.Minute)
		defer f.start(f.deps()).stop()
		f.wait()
		running, order := f.direct(1, proto.TaskProbe)
		f.tell(running, order)
		expired, order := f.direct(2, proto.TaskProbe)
		f.tell(expired, order)
		f.pass(2 * time.Minute)
		stopped, order := f.direct(3, proto.TaskProbe)
		f.tell(stopped, order)
		f.tell(running, proto.Control{Stop: []proto.TaskID{running.ID, stopped.ID}, Seen: running.Fence})
		f.wantState(proto.AgentIdle, "")
		f.wantRan(running.ID)
		f.noReport()
	})
}

func TestDrainingAgentTakesNoDirectRun(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(10 * time.Second)
		first := f.task(1, proto.TaskProbe)
		f.publish(first)
		a := f.start(f.deps())
		f.wait()
		task, order := f.direct(2, proto.TaskProbe)
		order.Drain = []proto.AgentID{agentID}
		f.tell(task, order)
		if err := <-a.done; err != nil {
			t.Error(err)
		}
		f.wantRan(first.ID)
	})
}

func TestDirectRunWithoutAResultIsTakenAgain(t *testing.T) {
	inFleet(t, func(f *fleet) {
		defer f.start(f.deps()).stop()
		f.wait()
		task, order := f.direct(1, proto.TaskProbe)
		f.card.set(func(c *card) { c.describing = errors.New("the driver does not answer") })
		f.tell(task, order)
		f.card.set(func(c *card) { c.describing = nil })
		f.pass(10 * time.Second)
		f.tell(task, order)
		f.wantRan(task.ID)
	})
}

func TestDirectRunCountsAsWork(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.slow(5 * time.Minute)
		a, err := agent.New(agent.Config{WorkDir: f.workDir, IdleTimeout: 2 * time.Minute}, f.deps())
		if err != nil {
			t.Fatal(err)
		}
		before, done := time.Now(), make(chan error)
		go func() { done <- a.Run(f.Context()) }()
		f.pass(time.Minute)
		f.tell(f.direct(1, proto.TaskProbe))
		if err := <-done; err != nil || time.Since(before) != 8*time.Minute {
			t.Errorf("Run: %v after %s", err, time.Since(before))
		}
	})
}

func TestSetAside(t *testing.T) {
	inFleet(t, func(f *fleet) {
		const reason = "its context is 64 MiB larger"
		defer f.start(f.deps()).stop()
		f.wait()
		queued := f.task(1, proto.TaskProbe)
		f.tell(queued, proto.Control{SetAside: []proto.SetAside{{Agent: "another", Reason: reason}}})
		f.wantState(proto.AgentIdle, "")
		aside := proto.Control{SetAside: []proto.SetAside{{Agent: agentID, Reason: reason}}}
		f.tell(queued, aside)
		f.publish(queued)
		f.pass(20 * time.Second)
		f.tell(queued, aside)
		task, order := f.direct(2, proto.TaskProbe)
		f.tell(task, order)
		f.pass(proto.SetAsideFor - time.Second)
		f.wantRan(task.ID)
		f.wantState(proto.AgentWaiting, reason)
		f.pass(time.Second)
		f.wantRan(task.ID, queued.ID)
		f.wantState(proto.AgentIdle, "")
	})
}

func TestSetAsideWithOwnTorch(t *testing.T) {
	inFleet(t, func(f *fleet) {
		defer f.start(f.deps()).stop()
		f.wait()
		anyTorch, own := f.task(1, proto.TaskProbe), f.task(2, proto.TaskProbe)
		own.Cell.Torch, own.Cell.CUDA = f.card.says.Stack.Torch, f.card.says.Stack.CUDA
		own.CellID = own.Cell.ID()
		f.tell(own, proto.Control{SetAside: []proto.SetAside{{Agent: agentID, Reason: "another torch", OwnTorch: true}}})
		f.publish(anyTorch, own)
		f.pass(proto.SetAsideFor - time.Second)
		f.wantRan(own.ID)
		f.wantState(proto.AgentIdle, "")
		f.pass(3 * time.Second)
		f.wantRan(own.ID, anyTorch.ID)
	})
}
