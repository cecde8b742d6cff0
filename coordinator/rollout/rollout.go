// Package rollout owns what happens by itself when a new stack appears: it sweeps
// standing orders on it, compares each sweep that has settled with the one that it
// replaces, and has undecided cells recorded again. Package diff, below, compares;
// BaseInService says with what.
//
// Start reading at Term.StartSweeps (standing.go says what is due), then Term.Judge.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Registry holds the sweeps, and takes new ones and verdicts; see
// coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
}

// Agents lists the agents that are announced now; see queue.Queue.
type Agents interface {
	Agents(ctx context.Context) ([]proto.AgentInfo, error)
}

// Deps are what Rollouts work with; all but Metrics and Online are required.
type Deps struct {
	Registry Registry
	Agents   Agents
	// Online returns the GPUs that count when a baseline is chosen: those that the fleet knows, online or not.
	Online  func() []proto.AgentInfo
	Panics  *recovery.Catcher
	Log     *slog.Logger
	Metrics prometheus.Registerer
	Now     func() time.Time
}

// Rollouts start and judge sweeps of new stacks.
type Rollouts struct {
	Deps
	metrics *metrics
	open    openCounts
}

// New fails where the metrics are registered already.
func New(deps Deps) (*Rollouts, error) {
	r := &Rollouts{Deps: deps, metrics: newMetrics(deps.Registry)}
	return r, metric.Register(deps.Metrics, r.metrics.sweeps, r.metrics.comparisons, r.metrics.verdicts, r.openGauge())
}

// Term is what one term of leadership remembers of rollouts. It saves work and
// keeps the log from saying the same again; a new leader does without. It belongs
// to the goroutine of the leader's loop.
type Term struct {
	*Rollouts
	memory
}

// Begin begins a term.
func (r *Rollouts) Begin() *Term { return &Term{r, newMemory()} }

// Forget drops what was seen of a registry that a backup has replaced.
func (t *Term) Forget() { t.memory = newMemory() }

type memory struct {
	// orders names the orders and stacks of the last look at which nothing was
	// left to be done, and sweeps are those of that look.
	orders string
	sweeps map[proto.MatrixID]*registry.Sweep
	// lookedForGrowth is the same for jobs that have grown.
	lookedForGrowth growthLook
	// told are the refusals and delays that the log has.
	told map[string]bool
	// judged are the sweeps that had settled at the last comparison.
	judged []*registry.Sweep
	// incomparable are sweeps of which the comparison was refused.
	incomparable map[proto.MatrixID]bool
	bases        bases
	expansions   expansions
	history      *History
	// Acknowledgements were last looked at with this index of the inventory, and these sweeps.
	lapsedAt  uint64
	lapsedFor map[proto.MatrixID]*registry.Sweep
}

func newMemory() memory {
	return memory{told: map[string]bool{}, incomparable: map[proto.MatrixID]bool{}, history: &History{}}
}

// once reports whether this is said for the first time in this term.
func (m *memory) once(text string) bool {
	first := !m.told[text]
	m.told[text] = true
	return first
}

// StartSweeps submits the sweep of every stack that a standing order has not
// covered. The sweep's id follows from its cells, so that two leaders that see
// the same agent submit one and the same sweep. It also has jobs measured again that have grown.
func (t *Term) StartSweeps(ctx context.Context) error {
	if len(standingOrders(t.Registry.View())) == 0 {
		return nil
	}
	agents, err := t.Agents.Agents(ctx)
	if err != nil { // the audit has said so; orders wait for the next audit, and nothing else waits for them
		t.Log.Debug("cannot list the agents to look for new drivers", "error", err)
		return nil
	}
	if err := t.measureGrownJobs(ctx, agents); err != nil {
		return err
	}
	// The policies are read after the agents, so that one that has ended starts nothing for an agent that came later.
	view := t.Registry.View()
	orders := standingOrders(view)
	var seen strings.Builder
	fmt.Fprintln(&seen, view.Jobs.Index, sumRevisions(agents))
	done := true
	byOrder := make([][]newStack, len(orders))
	for i, order := range orders {
		byOrder[i] = newStacks(order.Origin, agents)
		fmt.Fprintln(&seen, order.ID)
		for _, n := range byOrder[i] {
			fmt.Fprintln(&seen, n.stack.GPU, n.stack.Driver, n.stack.CUDA, n.stack.Torch, n.commands())
		}
	}
	if seen.String() == t.orders && registry.Same(view.Sweeps, t.sweeps) {
		return nil
	}
	for i, order := range orders {
		for _, n := range variantsOf(view, order, byOrder[i]) {
			covered, err := t.cover(ctx, order, n, byOrder[i])
			if err != nil {
				return err
			}
			done = done && covered
		}
	}
	t.orders = ""
	if done {
		t.orders, t.sweeps = seen.String(), view.Sweeps
	}
	return nil
}

// cover submits the sweep that an order asks for on a stack, if there is one.
// It reports whether nothing is left to be done for the stack.
func (t *Term) cover(ctx context.Context, order *registry.Sweep, n newStack, all []newStack) (bool, error) {
	view := t.Registry.View()
	if now := view.Sweeps[order.ID]; now == nil || !now.Standing() { // it ended while other stacks were covered
		return true, nil
	}
	log := t.Log.With("standing", order.ID, "origin", order.Origin, "gpu", n.stack.GPU, "driver", n.stack.Driver, "agent", n.agent)
	text := fmt.Sprint(order.ID, n.stack.GPU, n.stack.Driver, n.stack.CUDA, n.stack.Torch, n.jobs.versions)
	refuse := func(why any) (bool, error) {
		if t.once("refused" + text) {
			t.metrics.sweeps.WithLabelValues(sweepRefused).Inc()
			log.Error("cannot start the automatic sweep for a new driver or torch version", "error", why)
		}
		return true, nil
	}
	var add *registry.AddSweep
	var waits bool
	err := t.Panics.DoFor(onlySweep(order), recovery.Rollout, "the matrix of "+string(order.ID), func() (err error) {
		add, waits, err = t.expansions.due(view, order, n, all)
		return err
	})
	switch {
	case errors.Is(err, errCancelled):
		return true, nil
	case err != nil:
		return refuse(err)
	case add == nil:
		return !waits, nil
	}
	if most := order.Rollout.Policy.MaxPerDay; isHeldBack(view, order, n, t.Now()) {
		if t.once("held" + text) {
			t.metrics.sweeps.WithLabelValues(sweepHeld).Inc()
			log.Warn("automatic sweep postponed: the rollout policy has reached its daily limit", "max_per_day", most)
		}
		return false, nil
	}
	reply, err := t.Registry.Propose(ctx, registry.Command{AddSweep: add})
	switch {
	case errors.Is(err, registry.ErrOldMember):
		if t.once("old member" + text) {
			log.Warn("automatic sweep postponed until all coordinators are upgraded", "error", err)
		}
		return false, nil
	case errors.Is(err, registry.ErrTooLarge):
		return refuse("it has too many cells for one submission")
	case err != nil:
		return false, fmt.Errorf("submit %s for a new driver or torch version: %w", add.ID, err)
	case reply.Refused != "":
		return refuse(reply.Refused)
	}
	t.metrics.sweeps.WithLabelValues(sweepQueued).Inc()
	if job := add.Rollout.Job; job != nil {
		log.Info("the job has changed, starting a sweep automatically", "sweep", add.ID, "changed", job.Changed)
		return true, t.startFollowers(ctx, add, n)
	}
	log.Info("new driver or torch version, starting a sweep automatically", "sweep", add.ID, "cells", len(add.Cells), "new", reply.New, "known", reply.Known, "settled", reply.Settled)
	return true, nil
}

// startFollowers sweeps the other matrices of a changed job. If that fails, a finding asks for their submission.
func (t *Term) startFollowers(ctx context.Context, first *registry.AddSweep, n newStack) error {
	for _, add := range listFollowers(t.Registry.View(), first, n) {
		reply, err := t.Registry.Propose(ctx, registry.Command{AddSweep: &add})
		if err != nil {
			return fmt.Errorf("submit %s for a changed job: %w", add.ID, err)
		}
		t.Log.Info("another matrix of the changed job is swept too", "sweep", add.ID, "refused", reply.Refused)
	}
	return nil
}

// onlySweep says that some work is for one sweep.
func onlySweep(s *registry.Sweep) func() []proto.MatrixID {
	return func() []proto.MatrixID { return []proto.MatrixID{s.ID} }
}
