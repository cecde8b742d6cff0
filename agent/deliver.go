package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/base/silence"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// waits is what an agent in quarantine says when the trace store or the queue
// does not take a finished run.
const waits = "a finished run waits to be delivered: "

// storeFailed and reportFailed name the step of a delivery in its error.
func storeFailed(err error) error {
	return serviceError{fmt.Errorf("store the trace: %w", err), proto.StopStore}
}

func reportFailed(err error) error {
	return serviceError{fmt.Errorf("report the result: %w", err), proto.StopQueue}
}

// keep puts a finished run into the outbox. A run whose events can never be a
// trace becomes a fault of the agent's own: trying to store them would never end.
func (a *Agent) keep(p *entry) {
	err := a.outbox.put(*p)
	if err != nil && len(p.events) > 0 {
		if bad := trace.Encode(io.Discard, p.events, p.meta); bad != nil {
			p.events = nil
			r := &p.Result
			r.Evidence.Fault = fmt.Sprintf("the runner's trace cannot be written: %v: use the runner that came with this build", bad)
			r.Outcome, r.Why = proto.OutcomeAgentFault, r.Evidence.Fault
			err = a.outbox.put(*p)
		}
	}
	if err != nil {
		// Without a disk the run is still delivered, only not across a crash.
		a.log.Error("outbox is not writable, free disk space in the work folder", "error", err)
	}
}

const (
	// holdLimit is how long an agent keeps the task of a result that is refused. A service that is only restarting
	// then costs no second run.
	holdLimit = 10 * time.Second
	// firstSilenceLimit is how long the first try waits for an answer of the trace store. Each try that runs into
	// its limit doubles it, so that a large trace also gets through a slow line.
	firstSilenceLimit = 20 * time.Second
)

var (
	// errSilent is the cause with which a try ends that has run into its limit.
	errSilent = errors.New("no answer")
	// errDrained is returned for a result that a drained agent leaves in the outbox.
	errDrained = errors.New("the agent was drained, and delivers it after its next start")
)

// delivery is a finished run on its way to the trace store and the queue.
type delivery struct {
	entry
	// release gives the task to the other agents. It is nil once the agent does not hold it any more.
	release      func()
	silenceLimit time.Duration
}

func (d *delivery) giveBack() {
	if d.release != nil {
		d.release()
		d.release = nil
	}
}

// deliver stores the trace of a finished run and reports its result. It tries until it has succeeded, ctx ends or the
// queue is closed, so the agent takes no other work meanwhile. If that takes long, it calls release, which may be
// nil, and from then on a drain ends it too. What was not delivered stays in the outbox.
func (a *Agent) deliver(ctx context.Context, p entry, release func()) error {
	task := p.Result.Task
	d := &delivery{entry: p, release: release, silenceLimit: firstSilenceLimit}
	failures := backoff.Backoff{First: a.cfg.Pause / 5, Longest: a.cfg.Presence}
	for began := time.Now(); ; {
		err := a.sendOrGiveUp(ctx, d)
		if err == nil {
			a.outbox.remove(p)
			a.self.state(proto.AgentBusy, stop{}, task)
			return nil
		}
		if ctx.Err() != nil || errors.Is(err, queue.ErrClosed) {
			return fmt.Errorf("deliver the result of %s: %w", task, err)
		}
		if !errors.Is(err, errSilent) { // that was said before the try had ended
			a.noteUndelivered(task, err)
		}
		if time.Since(began) >= holdLimit {
			d.giveBack()
		}
		select {
		case <-ctx.Done():
		case <-a.drainedWithout(d):
			return fmt.Errorf("deliver the result of %s: %w", task, errDrained)
		case <-time.After(failures.Next()):
		}
	}
}

// drainedWithout returns a channel that is closed once the agent is drained, if it does not hold the task.
func (a *Agent) drainedWithout(d *delivery) <-chan struct{} {
	if d.release != nil {
		return nil
	}
	return a.drain.begun
}

func (a *Agent) noteUndelivered(task proto.TaskID, err error) {
	a.metrics.deliveryFailures.Inc()
	a.log.Warn("result cannot be delivered yet, it is kept and tried again", "task", task, "error", err)
	a.self.state(proto.AgentQuarantined, stopFor(fmt.Errorf("%s%w", waits, err)), task)
}

// sendOrGiveUp is send with a limit for silence. At the limit, it gives the task back before it waits for send to
// end, because a dead network folder may never let it.
func (a *Agent) sendOrGiveUp(ctx context.Context, d *delivery) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx, meter := silence.Measure(ctx)
	sent := make(chan error, 1)
	go func() { sent <- a.send(ctx, d.entry) }()
	drained := a.drainedWithout(d)
	for meter.Current() < d.silenceLimit {
		select {
		case err := <-sent:
			return err
		case <-drained:
			// A try that is just about to succeed spares another agent the run.
			drained = nil
			d.silenceLimit = min(d.silenceLimit, meter.Current()+handBackTimeout)
		case <-time.After(d.silenceLimit - meter.Current()):
		}
	}
	err := d.blameSlowStep(fmt.Errorf("%w within %s", errSilent, d.silenceLimit.Round(time.Second)))
	d.silenceLimit *= 2
	a.noteUndelivered(d.Result.Task, err)
	d.giveBack()
	cancel()
	if <-sent == nil {
		return nil
	}
	return err
}

// blameSlowStep names what a silent try waits for. The queue has shorter limits of its own.
func (d *delivery) blameSlowStep(err error) error {
	if len(d.events) > 0 {
		return storeFailed(err)
	}
	return reportFailed(err)
}

// send stores the trace and reports the result, once.
func (a *Agent) send(ctx context.Context, p entry) error {
	if len(p.events) > 0 {
		ref, err := a.deps.Traces.PutTrace(ctx, p.events, p.meta)
		if err != nil {
			return storeFailed(err)
		}
		p.Result.Evidence.Trace = &ref
	}
	err := a.deps.Queue.Report(ctx, p.Result)
	if errors.Is(err, queue.ErrTooLarge) {
		err = a.deps.Queue.Report(ctx, trimmed(p.Result))
	}
	if err != nil {
		return reportFailed(err)
	}
	return nil
}

// trimmed is a result without what can make one large. What those texts led to
// is in Outcome and Why.
func trimmed(r proto.Result) proto.Result {
	const most = 4096 // bytes of one text
	e := &r.Evidence
	e.Traceback, e.Settings, e.Dtypes, e.Meters.Missing = "", nil, nil, nil
	e.StderrTail = "(left out, with traceback, settings and dtypes: the result was larger than NATS allows)"
	for _, text := range []*string{&e.Exception, &e.Message, &e.Fault, &r.Why} {
		*text = prose.Cut(*text, most)
	}
	return r
}

// deliverLeftovers delivers what was left in the outbox when an agent died or
// ended before the store or the queue took it. The registry decides whether it
// still counts. It fails as deliver does.
func (a *Agent) deliverLeftovers(ctx context.Context) error {
	for _, name := range a.outbox.clean(a.log) {
		p, err := a.outbox.read(name)
		if err != nil {
			a.log.Error("skipping an unreadable result from before the restart", "name", name, "error", err)
			a.outbox.putAside(name)
			continue
		}
		if err := a.deliver(ctx, p, nil); err != nil {
			return err
		}
		a.log.Info("leftover result delivered", "task", p.Result.Task, "outcome", p.Result.Outcome)
		a.reported[run{p.Result.Task, p.Result.Fence}] = true
	}
	return nil
}
