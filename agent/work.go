package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// handBackTimeout bounds the calls that must still be made when the agent ends.
const handBackTimeout = 5 * time.Second

// otherTorchDelay is how long a task for another version of torch or of the job rests before the next agent sees it.
const otherTorchDelay = time.Second

// ending is what a delivery comes to. The zero value hands the task back at once.
type ending struct {
	// delivered says that the result is with the queue: the task is acked.
	delivered bool
	// delay is how long the task rests before it is delivered again.
	delay time.Duration
	// fault is the agent's own, nil for none.
	fault error
}

// work runs one task from delivery to ack. An error is a fault of the agent's
// own; the task is then with the registry (reported) or back in the queue.
func (a *Agent) work(ctx context.Context, d queue.Delivery, on probe.Description) error {
	d = newLeasedTask(d)
	task, err := d.Task()
	if err == nil {
		err = task.Validate()
	}
	if err != nil {
		a.log.Error("task dropped", "error", err)
		if err := d.Drop(ctx, err.Error()); err != nil {
			a.log.Warn("cannot discard an invalid task, it will be redelivered", "error", err)
		}
		return nil
	}
	this := runOf(task)
	if a.reported[this] {
		delete(a.reported, this)
		a.settle(ctx, d, this, ending{delivered: true})
		return nil
	}
	// Agents of all versions of torch share one queue.
	if aside, _ := a.orders.aside(); !task.Cell.RunsOn(on.Stack) || aside.OwnTorch && task.Cell.Torch == "" {
		a.settle(ctx, d, this, ending{delay: otherTorchDelay})
		return nil
	}
	if a.hasOtherJob(task) {
		a.settle(ctx, d, this, ending{delay: otherTorchDelay})
		return nil
	}
	stop := a.keepLease(ctx, d)
	isGivenBack := false
	end := a.attempt(ctx, task, on, func() {
		stop()
		a.settle(ctx, d, this, ending{})
		a.log.Warn("task given back, since its result cannot be delivered", "task", task.ID)
		isGivenBack = true
	})
	if isGivenBack {
		if end.delivered {
			a.reported[this] = true
		}
		return end.fault
	}
	stop() // before the last word: a renewal after it would hold back a task that was handed back
	a.settle(ctx, d, this, end)
	return end.fault
}

// hasOtherJob reports whether the agent would run another version of a task's job, as it last found.
func (a *Agent) hasOtherJob(task proto.Task) bool {
	w := task.Cell.Workload
	self := a.self.now()
	if text, isCommand := w.Command(); isCommand && self.Commands[w.Name] != "" && self.Commands[w.Name] != text {
		return true
	}
	id := w.JobID(task.Origin)
	return jobLook{watch: a.jobs.watchOf(id), state: self.Jobs[id]}.hasOtherVersion(task.Cell)
}

// runDirect runs a task that a coordinator sent to this very GPU, whatever torch its cell
// names. An error is a fault of the agent's own.
func (a *Agent) runDirect(ctx context.Context, task proto.Task, on probe.Description) error {
	if err := task.Validate(); err != nil {
		a.log.Error("task dropped", "error", err)
		return nil
	}
	this := runOf(task)
	if a.reported[this] { // from the outbox, after a restart
		delete(a.reported, this)
		return nil
	}
	end := a.attempt(ctx, task, on, func() {}) // no other agent may run it
	if !end.delivered {
		a.orders.forget(this)
	}
	return end.fault
}

// attempt runs a task and delivers its result. It calls giveBack if the delivery fails for long, and goes on with it.
func (a *Agent) attempt(ctx context.Context, task proto.Task, on probe.Description, giveBack func()) ending {
	a.idle.Stop()
	defer a.idle.Reset(a.cfg.IdleTimeout)
	a.self.state(proto.AgentBusy, stop{}, task.ID)
	log := a.log.With("task", task.ID, "cell", task.CellID, "fence", task.Fence)
	// The one reading of the card for this task: the wait for it may have been long.
	fresh, err := a.describe(ctx)
	switch {
	case ctx.Err() != nil:
		return ending{}
	case err != nil:
		return ending{delay: a.cfg.Pause, fault: err}
	case !fresh.Equal(on):
		a.read = false
		return ending{} // the next round registers the new stack
	}
	a.read = true
	var seen probe.Observation
	ended := a.useGPU(ctx, task, func(ctx context.Context) { seen, err = a.observeWithNote(ctx, task, on) })
	if errors.Is(err, errEdited) {
		log.Info("task handed back", "why", err)
		return ending{}
	}
	if err != nil {
		seen.Evidence.Fault = err.Error()
	}
	a.addBaseline(ctx, task.Cell, &seen.Evidence.Meters)
	on = seen.On(on)
	seen.Evidence.Meters.OwnSettings = findOwnSettings(task.Cell, on.Stack.Torch, seen.Evidence.Settings)
	p := entry{Result: a.result(task, on, seen)}
	if verdict := p.Result.Outcome.Verdict(); ended != nil && verdict != proto.VerdictPass && verdict != proto.VerdictFail {
		// Whatever ended the agent, or the task, may have ended the run too.
		return a.interrupted(log, ended)
	}
	if len(seen.Events) > 0 && !task.SpotCheck && task.Keeps(p.Result.Outcome, p.Result.Evidence.Meters) {
		p.events, p.meta = seen.Events, metaOf(task, on, seen.Evidence)
	}
	a.keep(&p)
	r := p.Result
	log.Info("run finished", "kind", task.Kind, "quota_bytes", int64(task.Quota), "outcome", r.Outcome, "why", r.Why)
	measured := []proto.Verdict{proto.VerdictPass, proto.VerdictFail, proto.VerdictConfirm}
	if !slices.Contains(measured, r.Outcome.Verdict()) {
		log.Warn("a run gave no measurement", "workload", task.Cell.Workload.Name, "outcome", r.Outcome, "why", r.Why)
	}
	a.metrics.finished(task, r)
	release := func() {
		giveBack()
		a.idle.Reset(a.cfg.IdleTimeout)
	}
	if err := a.deliver(ctx, p, release); err != nil {
		return ending{delay: a.cfg.Pause, fault: err}
	}
	if r.Outcome == proto.OutcomeAgentFault {
		a.suspect = true
		return ending{delivered: true, fault: errors.New(r.Why)}
	}
	a.suspect = a.suspect || outcome.MayBeGPUsFault(r.Evidence)
	return ending{delivered: true}
}

// interrupted is the ending of a run that was ended from outside. It gives no result, and so costs no attempt.
func (a *Agent) interrupted(log *slog.Logger, cause error) ending {
	switch {
	case errors.Is(cause, errCancelled):
		a.metrics.cancelled.Inc()
		return ending{delivered: true}
	case errors.Is(cause, errYield):
		log.Info("run ended for another process, task handed back")
		a.self.state(proto.AgentIdle, stop{}, "") // now: starting a new runner takes a while
	default:
		log.Info("agent is stopping, task handed back to the queue")
	}
	return ending{}
}

// errEdited is returned for a run that does not count, and is worth another try.
var errEdited = errors.New("the job was changed during the run")

// observeJob runs the task if the agent has its version of the job, and sees to it that the job stays the same.
func (a *Agent) observeJob(ctx context.Context, task proto.Task, on probe.Description) (probe.Observation, error) {
	id := task.Cell.Workload.JobID(task.Origin)
	before := a.lookAt(id)
	if before.hasOtherVersion(task.Cell) && !task.SpotCheck {
		a.lookAtJobs()
		return otherJob("this agent has another version of the job"), nil
	}
	seen, verdict, err := a.observeAndJudge(ctx, task, on, before)
	if verdict.repeat {
		a.log.Info("repeating a run that touched new files", "task", task.ID, "files", len(verdict.changed))
		earlier := seen
		seen, verdict, err = a.observeAndJudge(ctx, task, on, before)
		seen = costOf(earlier).plus(costOf(seen)).chargeTo(seen)
		seen.Evidence.Habits = seen.Evidence.Habits.WithFilesOf(earlier.Evidence.Habits)
	}
	if err != nil || seen.Evidence.Manifest == nil {
		return seen, err
	}
	if len(verdict.changed) > 0 {
		a.lookAtJobs()
		_, name := verdict.changed.Sorted()[0].Split()
		if verdict.again {
			return costOf(seen).chargeTo(otherJob(name + " changed during the run; " + ignoreHint)), nil
		}
		return seen, fmt.Errorf("%w: %s", errEdited, name)
	}
	a.reportLeftOut(task.Cell.Workload, seen)
	seen.Evidence.Copy = before.state.Copy
	if task.Kind == proto.TaskRecord && len(seen.Events) > 0 {
		seen.Evidence.Allocations = seen.DigestToStore(task.Cell.Workload)
	}
	return seen, nil
}

const ignoreHint = "if it always does, list it under files in the agents' configuration, as one to ignore"

// observeAndJudge runs a task once. The verdict is zero if the run has no manifest.
func (a *Agent) observeAndJudge(
	ctx context.Context, task proto.Task, on probe.Description, before jobLook,
) (probe.Observation, editVerdict, error) {
	id := task.Cell.Workload.JobID(task.Origin)
	rewritten := a.edits.lastRun[id].rewritten
	a.jobs.setUnsettled(id, rewritten)
	start := a.widenLook(before, task.Cell.Workload, rewritten)
	seen, err := a.observeWithRepeats(ctx, task, on, before.state.Copy)
	if err != nil || seen.Evidence.Manifest == nil {
		a.jobs.setUnsettled(id, nil)
		delete(a.edits.lastRun, id) // nobody knows what this run did to the files
		return seen, editVerdict{}, err
	}
	end := a.widenLook(a.identify(before.watch), task.Cell.Workload, rewritten)
	verdict := a.edits.judge(id, seen, start, end)
	a.jobs.setUnsettled(id, seen.Evidence.Manifest.Outputs)
	for _, part := range seen.Evidence.Manifest.Outputs {
		if _, name := part.Split(); before.values[part] != "" {
			a.log.Warn("a file is no longer watched, since the job changes it", "task", task.ID, "file", name)
		}
	}
	return seen, verdict, nil
}

// otherJob is what is seen of a task that could not be run with its version of the job.
func otherJob(why string) probe.Observation {
	evidence := proto.Evidence{Exception: proto.ExceptionOtherCommand, Phase: "start", Message: why}
	return probe.Observation{Evidence: evidence}
}

// observe runs the task, unless this agent cannot enforce its quota.
func (a *Agent) observe(ctx context.Context, task proto.Task, on probe.Description) (probe.Observation, error) {
	if kind := task.Cell.QuotaKind; task.Kind == proto.TaskProbe && !slices.Contains(on.QuotaKinds, kind) {
		return probe.Observation{Evidence: proto.Evidence{Exception: "Unsupported", Phase: "start",
			Message: fmt.Sprintf("this agent cannot enforce a %s quota", kind)}}, nil
	}
	return a.deps.Prober.Run(ctx, task)
}

func (a *Agent) result(task proto.Task, on probe.Description, seen probe.Observation) proto.Result {
	r := proto.Result{Task: task.ID, Protocol: proto.Version, Fence: task.Fence, CellID: task.CellID, Origin: on.Origin(), Kind: task.Kind,
		Quota: task.Quota, Agent: IDOf(on.Card.UUID), Stack: on.Stack, Card: on.Card, Evidence: seen.Evidence}
	r.Outcome, r.Why = outcome.Classify(outcome.Run{
		Task: task, Stack: on.Stack, Evidence: seen.Evidence, BadCell: seen.BadCell, Room: seen.Room})
	return r
}

// settle says the last word on a delivery: ack, or hand back.
func (a *Agent) settle(ctx context.Context, d queue.Delivery, this run, end ending) {
	// Detached: a task must not wait for its lease because the agent ends.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handBackTimeout)
	defer cancel()
	if !end.delivered {
		if err := d.Retry(ctx, end.delay); err != nil {
			a.log.Warn("cannot return the task, it will be redelivered when its lease ends", "task", this.task, "error", err)
		}
		return
	}
	if err := d.Ack(ctx); err != nil {
		a.reported[this] = true
		a.log.Warn("ack failed, the task will be redelivered", "task", this.task, "error", err)
	}
}

// keepLease renews the task's lease, well within it, until stop is called.
func (a *Agent) keepLease(ctx context.Context, d queue.Delivery) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		tick := time.Tick(max(d.Lease()/4, time.Millisecond))
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick:
				if err := d.Extend(ctx); err != nil && ctx.Err() == nil {
					// The run goes on: results are fenced by the registry.
					a.metrics.leaseFailures.Inc()
					a.log.Warn("lease was not renewed", "error", err)
				}
			}
		}
	})
}

// metaOf is what a trace file says of its run.
func metaOf(task proto.Task, on probe.Description, e proto.Evidence) trace.Meta {
	value := func(b *proto.Bytes) proto.Bytes { return *cmp.Or(b, new(proto.Bytes)) }
	m := e.Meters
	return trace.Meta{Cell: task.Cell, Stack: on.Stack, Origin: on.Origin(), Settings: e.Settings, PeakAllocated: value(m.PeakAllocated),
		PeakReserved: value(m.PeakReserved), ProcessPeak: value(m.ProcessPeak), Context: value(m.Context), Weights: value(m.Weights),
		DeviceTotal: cmp.Or(value(m.DeviceTotal), on.Card.Total), Truncated: e.TraceTruncated}
}
