package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/dispatch"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/reviser"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Term is one term of leadership: the loop that asks the planner after every
// change and hands each kind of action to the part that carries it out. Nothing
// comes back but errors; what the parts commit is in the next view.
//
// Run drives it on a leader. A simulator drives it by itself, step by step
// (NewTerm), to interleave several nodes and to repeat them exactly.
type Term struct {
	c       *Coordinator
	planner *plan.Planner
	// planBackoff is after a plan that panicked.
	planBackoff backoff.Backoff
	dispatch    *dispatch.Term
	predict     *predict.Term
	rollout     *rollout.Term
	gpus        *gpuTerm
	jobs        *jobTerm
	revisions   *reviser.Term
	// reports works beside the rounds.
	reports *reportTerm
	// unjudged: cells have settled since sweeps were compared last.
	unjudged bool
	// restored is View.Restored of the registry that all this is about.
	restored uint64
	// simulated is set for a term that must start no goroutine.
	simulated bool
}

// longestPlanBackoff is the most that a plan which panics is left alone. It is
// tried again all the same: whoever cancels the sweep behind it waits that long.
const longestPlanBackoff = 2 * time.Minute

// begin begins a term; spawn is as for predict.Predictor.Begin.
func (c *Coordinator) begin(spawn func(work func())) *Term {
	c.setAside.Store(nil)
	return &Term{
		c: c, planner: &plan.Planner{}, planBackoff: backoff.Backoff{First: c.cfg.Pause, Longest: longestPlanBackoff},
		dispatch: c.dispatch.Begin(), predict: c.predict.Begin(spawn), rollout: c.rollout.Begin(),
		gpus: c.newGPUTerm(), revisions: c.newRevisionTerm(), jobs: c.newJobTerm(),
		reports: c.newReportTerm(),
	}
}

func (c *Coordinator) newRevisionTerm() *reviser.Term {
	return reviser.Begin(reviser.Deps{Registry: c.registry, Panics: c.panics, Now: c.now})
}

// NewTerm begins a term that starts no goroutine and does nothing yet. spawn is
// given each replay, build and fit that Run would start one for; the caller runs
// it at any time, as soon as it likes and up to its end.
func (c *Coordinator) NewTerm(spawn func(work func())) *Term {
	t := c.begin(spawn)
	t.simulated = true
	return t
}

// run makes a round after every change, with an audit first and then at
// intervals. It returns nil when ctx ends, and an error that satisfies stepDown.
func (t *Term) run(ctx context.Context) error {
	defer t.predict.End()
	defer t.dispatch.End()
	tick := time.Tick(t.c.cfg.AuditEvery)
	for due := true; ctx.Err() == nil; {
		seen, failed := t.Round(ctx, due)
		if stepDown(failed) {
			return failed
		}
		if failed != nil && ctx.Err() == nil {
			t.c.log.Warn("scheduling step failed, will retry", "error", failed)
			pause(ctx, t.c.cfg.Pause, nil)
			continue
		}
		due = false
		select {
		case <-ctx.Done():
		case <-t.c.registry.Changed(seen):
		case ended := <-t.predict.Done():
			ended()
		case <-tick:
			due = true
		}
	}
	return nil
}

// Round takes note of the jobs that have ended, audits the queue and looks for new
// stacks when that is due, plans from the present view and carries the plan out,
// publishes what was held back, and compares what has settled. It returns the
// applied index of that view. An error that matches registry.ErrNotLeader, or one
// of a closed registry or queue, ends the term; any other ends the round early, and
// the same again goes on with it.
func (t *Term) Round(ctx context.Context, auditDue bool) (seen uint64, err error) {
	for more := true; more; {
		select {
		case ended := <-t.predict.Done():
			ended()
		default:
			more = false
		}
	}
	t.forget(t.c.registry.View())
	// This comes first, since it must not wait for a queue that is down.
	if err = t.revisions.Store(ctx, t.c.registry.View(), auditDue); err != nil {
		return 0, err
	}
	if auditDue {
		t.unjudged = true
		t.predict.Audited()
		err = t.audit(ctx)
	}
	if online, listed := t.dispatch.Listed(); err == nil && listed && auditDue {
		err = t.gpus.audit(ctx, online)
	} else if err == nil {
		err = t.gpus.advanceChecks(ctx, online, false)
	}
	view := t.c.registry.View()
	if err == nil {
		err = t.revisions.Store(ctx, view, false)
	}
	if err == nil {
		err = t.carryOut(ctx, view)
	}
	if err == nil {
		err = t.dispatch.Refill(ctx)
	}
	if err == nil && t.unjudged {
		err = t.rollout.Judge(ctx)
		t.unjudged = err != nil
	}
	return view.AppliedIndex, err
}

// audit looks at the queue and at what the agents would run, and starts the sweeps that policies ask for.
func (t *Term) audit(ctx context.Context) error {
	if err := t.dispatch.Audit(ctx); err != nil {
		return err
	}
	if online, listed := t.dispatch.Listed(); listed {
		if err := t.jobs.audit(ctx, online); err != nil {
			return err
		}
	}
	return t.rollout.StartSweeps(ctx)
}

// Intake commits and acks reports, one after another, until ctx ends (nil) or
// the term does (the error). It goes on beside the rounds.
func (t *Term) Intake(ctx context.Context) error { return t.c.intake(ctx) }

// TakeResult commits one result as Intake does, but returns an error instead of trying again.
// It is for simulators that have no goroutine to spare for Intake.
func (t *Term) TakeResult(ctx context.Context, result proto.Result) error {
	return t.c.commit(ctx, fitForLog(result))
}

// StoreJobReports compares the waiting reports of jobs with the answers, and stores them. It is for simulators.
func (t *Term) StoreJobReports(ctx context.Context) error { return t.reports.store(ctx) }

// FollowJobReports stores the reports too, and then acts on them, as Run does at intervals. It is for simulators.
func (t *Term) FollowJobReports(ctx context.Context) error { return t.reports.round(ctx) }

// forget drops what was tried and seen of a registry that a backup has replaced:
// what came of it may be gone.
func (t *Term) forget(v registry.View) {
	if v.Restored == t.restored {
		return
	}
	t.restored = v.Restored
	t.predict.Forget()
	t.rollout.Forget()
	t.gpus = t.c.newGPUTerm()
	t.jobs = t.c.newJobTerm()
	t.revisions = t.c.newRevisionTerm()
}

// carryOut does what the plan for this view wants. Settlements come first, so
// that a fit that waits for them is planned in the next round.
func (t *Term) carryOut(ctx context.Context, view registry.View) error {
	if !t.planBackoff.Ready(t.c.now()) {
		return nil
	}
	actions, err := t.plan(view)
	if err != nil {
		return err
	}
	if err := t.c.discardChecks(ctx, actions.Discard); err != nil {
		return err
	}
	t.unjudged = t.unjudged || len(actions.Settle) > 0
	if err := t.settle(ctx, actions.Settle); err != nil {
		return err
	}
	t.predict.Start(ctx, actions)
	if !actions.NeedsTraces {
		t.c.troubles.End(PartTraces, PartPrograms)
	}
	return t.dispatch.Issue(ctx, view.AppliedIndex, t.c.putAnchorsFirst(actions.Issue))
}

// plan asks the planner. A plan that panics leaves the fleet as it is: this node
// goes on leading, answers questions and takes results, so that the sweep behind
// it can be looked at and cancelled. It is tried again, less and less often;
// meanwhile there is nothing to do.
func (t *Term) plan(view registry.View) (actions plan.Agenda, err error) {
	err = t.c.panics.Do(recovery.Plan, "a backup (fleetctl cluster backup)", func() error {
		actions = t.planner.Plan(view)
		return nil
	})
	if err != nil {
		t.planner = &plan.Planner{} // what it remembers may be half of something
		t.planBackoff.Fail(t.c.now())
		return plan.Agenda{}, fmt.Errorf("plan: %w", err)
	}
	t.planBackoff.Reset()
	t.c.metrics.examined.Add(float64(actions.Examined))
	return actions, nil
}

// settle commits settlements, some at once. One that is refused was planned
// from a record that has changed since; the next plan knows better.
func (t *Term) settle(ctx context.Context, settlements []registry.Settle) error {
	errs := make([]error, len(settlements))
	var wg sync.WaitGroup
	slots := make(chan struct{}, settledAtOnce)
	for i, s := range settlements {
		commit := func() {
			defer func() { <-slots }()
			reply, err := t.c.registry.Propose(ctx, registry.Command{Settle: &s})
			if err != nil {
				errs[i] = fmt.Errorf("settle cell %s: %w", s.Key.Cell, err)
				return
			}
			t.c.log.Debug("cell settled", "cell", s.Key.Cell, "state", s.Settlement.State, "reason", s.Settlement.Reason, "refused", reply.Refused)
		}
		if slots <- struct{}{}; t.simulated {
			commit()
		} else {
			wg.Go(commit)
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// settledAtOnce is how many settlements are proposed at once: enough to share the
// log's fsync, few enough to leave the results their turn.
const settledAtOnce = 32
