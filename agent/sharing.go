package agent

import (
	"context"
	"errors"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// Neighbours sees who else uses the card.
type Neighbours interface {
	// Others answers in bounded time, also during a run. Calls do not overlap. After an error
	// the card is taken to be busy.
	Others() (probe.Others, error)
}

// errYield is the cause with which a run ends because another process uses the GPU.
var errYield = errors.New("another process uses the GPU")

// lookInterval is the time between two looks at a shared GPU. With looksToYield, it leaves
// over 1.5 of the promised 2 s for the driver to free the memory.
const lookInterval = 100 * time.Millisecond

// sharing is the state of an agent that works only while its GPU is idle.
type sharing struct {
	turn      chan struct{} // capacity 1; whoever fills it may look at the GPU and use occupancy
	occupancy occupancy
}

// watchNeighbours looks at the GPU at once, and then until the returned function is called,
// which joins. It does nothing for an agent that has the GPU to itself.
func (a *Agent) watchNeighbours(ctx context.Context) (stop func()) {
	if a.deps.Neighbours == nil {
		return func() {}
	}
	a.lookForNeighbours()
	return inBackground(ctx, func(ctx context.Context) {
		for wait(ctx, lookInterval); ctx.Err() == nil; wait(ctx, lookInterval) {
			a.lookForNeighbours()
		}
	})
}

// lookForNeighbours takes one look and acts on it. It reports whether it takes more looks to
// decide that the GPU is busy.
func (a *Agent) lookForNeighbours() (undecided bool) {
	a.sharing.turn <- struct{}{}
	defer func() { <-a.sharing.turn }()
	others, err := a.deps.Neighbours.Others()
	reason := a.sharing.occupancy.observe(time.Now(), others, err)
	busy := reason != ""
	why := stop{reason: reason, cause: proto.StopOtherJobs}
	if err != nil {
		why.cause = proto.StopFault
	}
	a.self.waitForGPU(why)
	switch changed := a.orders.setGPUBusy(busy); {
	case changed && busy:
		a.log.Info("the GPU is in use, waiting", "why", reason)
	case changed:
		a.log.Info("the GPU is idle, resuming")
	}
	if run := a.running.Load(); run != nil && busy {
		run.end(errYield)
	}
	return a.sharing.occupancy.suspicious > 0
}

// confirmIdle looks at a shared GPU while the agent holds none of it, which is when a look
// cannot be wrong. If the GPU is busy, the current run's context has ended on return.
func (a *Agent) confirmIdle(running context.Context) {
	for a.deps.Neighbours != nil && a.lookForNeighbours() && running.Err() == nil {
		wait(running, lookInterval)
	}
}

// useGPU calls use with a context that also ends when the task is stopped or another process
// needs the GPU. It returns the cause if so, and use may then not have been called.
func (a *Agent) useGPU(ctx context.Context, task proto.Task, use func(context.Context)) (cause error) {
	running, end := context.WithCancelCause(ctx)
	defer end(nil)
	a.running.Store(&current{task, end})
	defer a.running.Store(nil)
	a.confirmIdle(running)
	if running.Err() == nil {
		use(running)
	}
	// A process that made the run fail may be too new to have been seen. Of one that ended the
	// run, the amount may have been an estimate.
	a.confirmIdle(running)
	if running.Err() == nil {
		a.sharing.turn <- struct{}{}
		a.sharing.occupancy.alarms.runFinished(time.Now())
		<-a.sharing.turn
	}
	return context.Cause(running)
}
