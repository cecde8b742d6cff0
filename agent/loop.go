package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

// Run works until ctx ends; then the run in progress is ended and its task
// handed back. It also returns after Drain. It returns an error at once when
// another agent has the work folder, and when the card or the runner cannot be
// described at the start: nobody would see a quarantine then. It also returns
// one when the queue was closed under it.
func (a *Agent) Run(ctx context.Context) error {
	lock, err := lockFolder(a.cfg.WorkDir)
	switch {
	case err == nil:
		defer lock.Close() //nolint:errcheck // nothing was written
	case errors.Is(err, errInUse):
		return err
	default:
		a.log.Warn("the work folder cannot be locked: make sure that no other agent uses it", "error", err)
	}
	a.recoverLostRun()
	seen, err := a.describe(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	a.self.set(a.info(seen))
	a.read = true
	ctx, cancel := context.WithCancel(ctx)
	idle, takeNoMore := context.WithCancel(ctx) // ends with ctx, and when there is to be no more work
	defer cancel()
	defer a.watchNeighbours(ctx)()
	a.refreshBaseline(ctx)
	defer inBackground(ctx, a.announce)()
	defer inBackground(ctx, a.watchJobs)()
	defer inBackground(ctx, a.followCommands)()
	defer inBackground(ctx, func(ctx context.Context) { a.awaitDrain(ctx, takeNoMore, cancel) })()
	// A task that arrives at this very moment is handed back.
	a.idle = time.AfterFunc(a.cfg.IdleTimeout, func() { a.Drain("it has had no task for "+a.cfg.IdleTimeout.String(), 0) })
	defer a.idle.Stop()
	return a.loop(ctx, idle, seen)
}

// loop works until idle ends. It listens to the coordinators of the pool that
// the agent is in.
func (a *Agent) loop(ctx, idle context.Context, seen probe.Description) error {
	stopListening := a.listen(ctx, IDOf(seen.Card.UUID), seen.Pool())
	defer func() { stopListening() }()
	faults := backoff.Backoff{First: a.cfg.Pause, Longest: a.cfg.LongestPause}
	for idle.Err() == nil {
		before := seen
		err := a.once(ctx, idle, &seen)
		if !seen.Equal(before) {
			stopListening()
			stopListening = a.listen(ctx, IDOf(seen.Card.UUID), seen.Pool())
		}
		switch {
		case err == nil:
			faults.Reset()
		case ctx.Err() != nil:
		case errors.Is(err, queue.ErrClosed):
			return err
		default:
			a.quarantine(idle, err, faults.Next())
			a.read = false
		}
	}
	return nil
}

// describe asks the prober what it runs on.
func (a *Agent) describe(ctx context.Context) (probe.Description, error) {
	d, err := a.deps.Prober.Describe(ctx)
	if err == nil && d.Card.UUID == "" {
		err = errors.New("the GPU's UUID is unknown, and an agent needs it as its id: check that nvidia-smi -L lists the GPU")
	}
	return d, err
}

// info is what the agent announces about itself.
func (a *Agent) info(d probe.Description) proto.AgentInfo {
	kinds := append([]proto.QuotaKind{}, d.QuotaKinds...) // never null in JSON
	rules := 0
	if d.WatchesJobs {
		rules = proto.WatchRules
	}
	meantToRun := a.cfg.IdleTimeout == noIdleTimeout && !a.cfg.OnDemand
	return proto.AgentInfo{ID: IDOf(d.Card.UUID), Origin: d.Origin(), Stack: d.Stack, Card: d.Card, Host: a.cfg.Host, PID: a.cfg.PID,
		Version: a.cfg.Version, QuotaKinds: kinds, Commands: d.Commands, TakesChecks: true, State: proto.AgentIdle,
		WatchesJobs: d.WatchesJobs, WatchRules: rules, FindsSteps: true, MeantToRun: meantToRun,
		CommandsRefused: d.CommandsRefused}
}

// quarantine stops taking work for a while and says why; the agent describes
// itself again before it goes on.
func (a *Agent) quarantine(ctx context.Context, why error, pause time.Duration) {
	a.log.Error("agent in quarantine", "error", why, "pause", pause)
	a.metrics.faults.Inc()
	a.self.state(proto.AgentQuarantined, stopFor(why), "")
	wait(ctx, pause)
}

// wait blocks for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// clear lets a suspect agent work again when its card passes a check; without
// one, a card that answers the driver's questions and breaks every run would
// take one task after the other, and with them the attempts of one cell after
// the other.
//
// A fault behind a passed check is the cell's until a check fails: a program
// that breaks its runner must come to an end some time, and one attempt for each
// passed check is what a card costs that is broken only now and then. The pauses
// go on doubling over passed checks as long as each run is a fault.
//
// No check is made at the start, which is to be fast: a new agent on a broken
// card costs one attempt.
func (a *Agent) clear(ctx context.Context) error {
	if !a.suspect {
		return nil
	}
	var err error
	ended := a.useGPU(ctx, proto.Task{}, func(ctx context.Context) { err = a.deps.Prober.Check(ctx) })
	switch {
	case ended != nil:
		return nil
	case err != nil:
		return fmt.Errorf("the GPU failed its health check: %w", err)
	}
	a.suspect = false
	a.log.Info("the GPU passed its health check")
	return nil
}

// look reads the card, unless that was done for the last task, and announces what
// has changed.
func (a *Agent) look(ctx context.Context, seen *probe.Description) error {
	if a.read {
		return nil
	}
	now, err := a.describe(ctx)
	if err != nil {
		return err
	}
	if !now.Equal(*seen) {
		a.log.Warn("stack changed", "from", seen.Stack, "to", now.Stack, "card", now.Card.UUID)
		*seen = now
		a.self.set(a.info(now))
		a.baseline = baselineState{}
	}
	return nil
}

// once delivers what lies in the outbox, then works on a direct run or on one task
// from the queue, which it waits for until idle ends or its orders change. An
// error is a fault of the agent's own.
func (a *Agent) once(ctx, idle context.Context, seen *probe.Description) error {
	if err := a.deliverLeftovers(ctx); err != nil {
		return err
	}
	if err := a.look(ctx, seen); err != nil {
		return err
	}
	waiting, cancel := a.orders.untilChange(idle)
	defer cancel()
	if a.orders.isGPUBusy() {
		a.self.state(proto.AgentIdle, stop{}, "") // announced as waiting
		a.read = false
		wait(waiting, a.cfg.LookAgain)
		return nil
	}
	if err := a.clear(idle); err != nil || a.suspect || waiting.Err() != nil {
		return err
	}
	if a.refreshBaseline(idle); waiting.Err() != nil {
		return nil
	}
	if task, ok := a.orders.takeDirectRun(); ok {
		return a.runDirect(ctx, task, *seen)
	}
	a.read = false // it may change while the agent waits
	if aside, left := a.orders.aside(); left > 0 && !aside.OwnTorch {
		a.self.state(proto.AgentWaiting, stop{reason: aside.Reason, cause: proto.StopSetAside}, "")
		wait(waiting, left)
		return nil
	}
	a.self.state(proto.AgentIdle, stop{}, "")
	return a.pull(ctx, waiting, *seen)
}

// pull waits for a task from the work queue, until waiting ends or it is time to look at the
// card again, and works on it.
func (a *Agent) pull(ctx, waiting context.Context, on probe.Description) error {
	limited, cancel := context.WithTimeout(waiting, a.cfg.LookAgain)
	defer cancel()
	d, err := a.deps.Queue.Next(limited, on.Pool())
	switch {
	case err == nil && waiting.Err() != nil: // it came as the wait ended
		a.settle(ctx, d, run{}, ending{})
		return nil
	case err == nil:
		return a.work(ctx, d, on)
	case waiting.Err() != nil, limited.Err() != nil && errors.Is(err, context.DeadlineExceeded):
		return nil
	}
	return serviceError{fmt.Errorf("take a task: %w", err), proto.StopQueue}
}
