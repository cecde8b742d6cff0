// Package coordinator owns the service that turns the registry's state into
// work. Data flows one way: a result comes in (intake.go), package plan says what
// follows, and the leader's loop (Term) hands each kind of action to a part below
// this folder:
//
//	plan      decides what is run, replayed, fitted and settled: a pure function
//	dispatch  issues tasks, publishes them, audits the queue and the agents
//	predict   replays recordings, makes programs of them, fits coefficients
//	rollout   sweeps standing orders on new stacks and compares sweeps
//	reviser   stores a revision whenever a formula changes (in internal/formulas)
//	upkeep    removes unused objects from the trace store, and heals it
//	outage    says which service or agent the sweeps wait for
//	quota     answers how much memory a run needs
//	api       is what people and programs ask
//
// The loop also keeps the inventory and checks GPUs (inventory.go, gpucheck.go), as package inventory decides.
// It follows the jobs' files and packages too (jobs.go, spotchecks.go), as the packages jobchange and jobstatus decide.
//
// Beside the loop are the entry points for people: Submit, Cancel, Repeat, Dismiss, Import, Retract,
// CheckGPUs, Forget, Drain, Heal and Collect. Nothing here remembers what a new leader would miss; what is
// remembered only saves work.
//
// Every node runs a Coordinator. Its duties run while the node leads, and end
// with the leadership. Start reading at Coordinator.Run, then Term.Round.
package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/oomfleet/oomfleet/coordinator/dispatch"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/suspicion"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/upkeep"
	"github.com/oomfleet/oomfleet/internal/base/validate"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Registry is this node's replica of the replicated state.
type Registry interface {
	// Propose commits a command and returns what Apply made of it, applied
	// here too. It fails with registry.ErrNotLeader (nothing was written),
	// registry.ErrUncertain (perhaps committed; every command bears being
	// proposed again), registry.ErrTooLarge and registry.ErrClosed.
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	// View is what this node has applied. It never fails or blocks.
	View() registry.View
	// Changed returns a channel that is closed once the applied index is
	// above after; at once if it is so already.
	Changed(after uint64) <-chan struct{}
	// Leadership says whether this node leads and has applied everything that
	// was committed before it did; the channel is closed when that may have
	// changed. Without the second half an audit would publish tasks again
	// that have their result.
	Leadership() (leading bool, changed <-chan struct{})
}

// Queue is the part of the work queue that a coordinator uses.
type Queue = outage.Queue

// Traces reads recordings, and keeps the programs that are made from them; see
// trace.Store for how it fails.
type Traces = predict.Traces

// Config is how a coordinator behaves; the zero value is the default.
type Config struct {
	// AuditEvery is how often the leader compares the registry with the queue;
	// 0 is 5 s.
	AuditEvery time.Duration
	// Pause is how long the leader waits after something failed that may pass
	// (no connection, no quorum); 0 is 1 s.
	Pause time.Duration
	// TasksPerPool is how many tasks of one pool may lie in the queue, where few
	// agents serve it; 0 is 512.
	TasksPerPool int
	// ReplayWorkers is how many processors the sweeps share for replays, memory models and fits; 0 is all that the
	// process may use. Fewer work if the recordings would take more than half of its memory.
	ReplayWorkers int
	// Retention is what becomes of stored objects that nothing refers to.
	Retention Retention
	// ForgetOfflineAfter is how long a GPU is offline before the fleet forgets it; 0 is never.
	ForgetOfflineAfter time.Duration
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs validate.Problems
	errs.AddIf(c.AuditEvery < 0 || c.Pause < 0, "audit interval and pause cannot be negative")
	errs.AddIf(c.ReplayWorkers < 0 || c.TasksPerPool < 0, "replay workers and tasks per pool cannot be negative")
	errs.AddIf(c.ForgetOfflineAfter < 0, "the time after which offline GPUs are forgotten cannot be negative")
	return errors.Join(append(errs, c.Retention.Validate())...)
}

func (c Config) withDefaults() Config {
	c.AuditEvery = cmp.Or(c.AuditEvery, 5*time.Second)
	c.Pause = cmp.Or(c.Pause, time.Second)
	c.TasksPerPool = cmp.Or(c.TasksPerPool, 512)
	c.ReplayWorkers = cmp.Or(c.ReplayWorkers, runtime.GOMAXPROCS(0))
	return c
}

// Deps are what a coordinator works with; all down to Traces are required.
type Deps struct {
	Registry Registry
	Queue    Queue
	Traces   Traces
	// Garbage is the trace store once more; nil removes nothing from it.
	Garbage Garbage
	// Log receives what happens, with its component set; nil drops it.
	Log *slog.Logger
	// Metrics is where the metrics are registered, once for each Coordinator;
	// nil keeps them to itself.
	Metrics prometheus.Registerer
	// Now is this machine's clock; nil is time.Now. It is for simulators, which
	// have one of their own.
	Now func() time.Time
}

// Coordinator runs one node's share of the service. Its methods are safe for
// concurrent use; Run is called once.
type Coordinator struct {
	cfg      Config
	registry Registry
	queue    outage.WatchedQueue
	workers
	troubles *outage.Troubles
	panics   *recovery.Catcher
	now      func() time.Time
	log      *slog.Logger
	metrics  *metrics
}

// workers carry out what the leader's loop has planned.
type workers struct {
	traces   Traces
	dispatch *dispatch.Dispatcher
	predict  *predict.Predictor
	rollout  *rollout.Rollouts
	upkeep   *upkeep.Keeper
	// setAside are the agents whose results do not count, as of the leader's last audit.
	setAside atomic.Pointer[map[proto.AgentID]proto.SetAside]
	survey   atomic.Pointer[jobchange.Survey]
	// jobReports wait for the leader to compare them with its answers.
	jobReports suspicion.Inbox
	growth     growthWatch
	catchUp    catchUpWatch
}

// New returns a coordinator and starts nothing. It fails on a bad
// configuration, a missing dependency, or metrics that are registered already.
func New(cfg Config, deps Deps) (*Coordinator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configure coordinator: %w", err)
	}
	if deps.Registry == nil || deps.Queue == nil || deps.Traces == nil {
		return nil, errors.New("configure coordinator: registry, queue and traces are required")
	}
	if deps.Now == nil {
		deps.Now = time.Now
	}
	trouble := outage.NewTroubles(deps.Now)
	c := &Coordinator{
		cfg: cfg.withDefaults(), registry: preparing{deps.Registry}, queue: trouble.WatchQueue(deps.Queue),
		troubles: trouble, now: deps.Now, log: cmp.Or(deps.Log, slog.New(slog.DiscardHandler)),
	}
	if err := errors.Join(metric.Register(deps.Metrics, replicaGauges(deps.Registry), trouble.Gauge()),
		c.makeWorkers(deps)); err != nil {
		return nil, fmt.Errorf("register coordinator metrics: %w", err)
	}
	return c, nil
}

// makeWorkers makes the workers. It fails where their metrics are registered already.
func (c *Coordinator) makeWorkers(deps Deps) (err error) {
	c.traces = deps.Traces
	if c.metrics, err = newMetrics(deps.Metrics); err != nil {
		return err
	}
	if c.panics, err = recovery.New(c.log, deps.Metrics); err != nil {
		return err
	}
	c.dispatch, err = dispatch.New(c.cfg.TasksPerPool, dispatch.Deps{Registry: c.registry, Queue: c.queue, Log: c.log, Metrics: deps.Metrics, Now: c.now})
	if err != nil {
		return err
	}
	c.predict, err = predict.New(c.cfg.ReplayWorkers, predict.Deps{
		Registry: c.registry, Traces: c.troubles.WatchTraces(deps.Traces), Panics: c.panics,
		Log: c.log, Metrics: deps.Metrics,
	})
	if err != nil {
		return err
	}
	c.upkeep, err = upkeep.New(upkeep.Config{AuditEvery: c.cfg.AuditEvery, Retention: c.cfg.Retention}, upkeep.Deps{
		Registry: c.registry, Queue: c.queue, Store: deps.Garbage, Request: c.request,
		ReportsTaken: c.dispatch.ReportsTaken, Log: c.log, Metrics: deps.Metrics, Now: c.now,
	})
	if err != nil {
		return err
	}
	c.rollout, err = rollout.New(rollout.Deps{Registry: c.registry, Agents: c.queue, Online: c.knownAgents, Panics: c.panics, Log: c.log, Metrics: deps.Metrics, Now: c.now})
	return err
}

// Programs are the decoded programs that replays have read lately: whoever
// answers questions from the same ones shares them.
func (c *Coordinator) Programs() *predict.Programs { return c.predict.Programs() }

// Backlogs returns what each sweep waits for this node to compute. It is empty unless the node leads.
func (c *Coordinator) Backlogs() map[proto.MatrixID]proto.Backlog { return c.predict.Backlogs() }

// Panics returns the background tasks that have panicked on this node.
func (c *Coordinator) Panics() []recovery.Panic { return c.panics.List() }

// Troubles returns the services that this node cannot use while it leads.
func (c *Coordinator) Troubles() []Trouble { return c.troubles.List() }

// BeginQuestion makes the sweeps leave a processor to a user's question, until done is called.
func (c *Coordinator) BeginQuestion() (done func()) { return c.predict.BeginQuestion() }

// Run carries out the leader's duties whenever this node leads, and blocks
// until ctx ends and everything that it started has ended, but for what cannot be
// broken off (see predict.Term.End). It returns nil then, and an error when the
// registry's node or the queue was closed under it.
func (c *Coordinator) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		leading, changed := c.registry.Leadership()
		if !leading {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		c.log.Info("leading")
		err := c.lead(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case final(err):
			return err
		case !errors.Is(err, errLeadershipLost): // a proposal knew it first
			pause(ctx, c.cfg.Pause, changed)
		}
		c.log.Info("leadership ended", "why", err)
	}
	return nil
}

// errLeadershipLost is the cause with which duties end when the node stops
// leading.
var errLeadershipLost = errors.New("leadership lost")

// lead runs the duties of one term until leadership is lost, ctx ends or one of
// them cannot go on, and joins them. It returns the first cause.
func (c *Coordinator) lead(parent context.Context) error {
	duties, ctx := errgroup.WithContext(parent)
	defer c.troubles.EndAll() // another leader knows its own
	term := c.begin(nil)
	runs := []func(context.Context) error{term.run, c.intake, term.reports.run, c.watch}
	runs = append(runs, c.upkeep.Retain, c.upkeep.Watch, c.upkeep.KeepMarked, c.judgeStoredTraining)
	for _, run := range runs {
		duties.Go(func() error { return run(ctx) })
	}
	_ = duties.Wait() // its error is the cause, unless parent ended first
	return context.Cause(ctx)
}

// watch returns errLeadershipLost as soon as this node does not lead any more,
// nil when ctx ends.
func (c *Coordinator) watch(ctx context.Context) error {
	for {
		leading, changed := c.registry.Leadership()
		if !leading {
			return errLeadershipLost
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// final reports whether an error means that this service can never go on.
func final(err error) bool {
	return errors.Is(err, registry.ErrClosed) || errors.Is(err, queue.ErrClosed)
}

// stepDown reports whether an error ends the duties: another node leads, or
// nothing works any more.
func stepDown(err error) bool {
	return errors.Is(err, registry.ErrNotLeader) || final(err)
}

// pause waits for d, or until ctx ends or wake is closed.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
}

// preparing is a registry that passes each command through registry.View.Prepare, and also fails as that does.
type preparing struct{ Registry }

// Propose commits a command; see Registry.
func (p preparing) Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	cmd, err := p.View().Prepare(cmd)
	if err != nil {
		return registry.Reply{}, err
	}
	return p.Registry.Propose(ctx, cmd)
}
