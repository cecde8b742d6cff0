package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Queue is the part of the work queue that an agent uses; see queue.Queue for
// how each method fails.
type Queue interface {
	Next(ctx context.Context, pool proto.Pool) (queue.Delivery, error)
	Report(ctx context.Context, r proto.Result) error
	Announce(ctx context.Context, a proto.AgentInfo, ttl time.Duration) error
	Retire(ctx context.Context, id proto.AgentID) error
	Listen(ctx context.Context, pool proto.Pool, heard func(proto.Control)) error
}

// Prober runs tasks on one card. Its errors mean that nothing was learnt about
// any cell, and their text is one sentence that says what to do.
type Prober interface {
	// Describe says what the prober runs on, as of now.
	Describe(ctx context.Context) (probe.Description, error)
	// Run runs one task; under a cancelled context it kills the run and
	// returns the cause.
	Run(ctx context.Context, task proto.Task) (probe.Observation, error)
	// Check makes a small run of the prober's own and returns nil when it came
	// out right; it ends in bounded time. Under a cancelled context it returns
	// the cause.
	Check(ctx context.Context) error
	JobFiles
}

// Traces stores traces, whole and verified when it returns.
type Traces interface {
	PutTrace(ctx context.Context, events []allocator.Event, meta trace.Meta) (proto.TraceRef, error)
}

// noIdleTimeout stands in for an IdleTimeout of 0.
const noIdleTimeout = time.Duration(math.MaxInt64)

// Config is how an agent behaves. WorkDir is required.
type Config struct {
	// WorkDir is the agent's own folder; the outbox is in it.
	WorkDir string
	// Host, PID and Version are announced.
	Host    string
	PID     int
	Version string
	// Presence is how long an announcement holds; 0 is 15 s. It is renewed at
	// a third of that.
	Presence time.Duration
	// Pause is the first pause after a fault of the agent's own, doubled up to
	// LongestPause; 0 is 5 s and 5 min.
	Pause        time.Duration
	LongestPause time.Duration
	// LookAgain is how long an idle agent waits for a task before it asks its
	// card again what it is: a driver may change meanwhile. 0 is 1 min.
	LookAgain time.Duration
	// WatchEvery is the time between two looks at the jobs' files; 0 is DefaultWatchEvery.
	WatchEvery time.Duration
	// IdleTimeout drains an agent that has had no task for so long; 0 is never.
	IdleTimeout time.Duration
	// OnDemand says that the agent is started and stopped as needed, so that nobody need miss it.
	OnDemand bool
	// ResumeAfter is how long no other process must have used the GPU before an agent
	// with Deps.Neighbours works again; 0 is DefaultResumeAfter.
	ResumeAfter time.Duration
}

// DefaultResumeAfter is longer than the usual gap between two jobs, in which the second one imports its libraries.
const DefaultResumeAfter = 30 * time.Second

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs []error
	if c.WorkDir == "" {
		errs = append(errs, errors.New("an agent needs a work folder of its own: name one with --work-dir"))
	}
	if c.Presence < 0 || c.Pause < 0 || c.LongestPause < 0 || c.LookAgain < 0 || c.IdleTimeout < 0 || c.ResumeAfter < 0 {
		errs = append(errs, errors.New("an agent's timeouts cannot be negative"))
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.Presence = cmp.Or(c.Presence, 15*time.Second)
	c.Pause = cmp.Or(c.Pause, 5*time.Second)
	c.LongestPause = cmp.Or(c.LongestPause, 5*time.Minute)
	c.LookAgain = cmp.Or(c.LookAgain, time.Minute)
	c.WatchEvery = cmp.Or(max(c.WatchEvery, 0), DefaultWatchEvery)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, noIdleTimeout)
	c.ResumeAfter = cmp.Or(c.ResumeAfter, DefaultResumeAfter)
	return c
}

// Deps are what an agent works with; Log, Events and Metrics may be nil.
type Deps struct {
	Queue   Queue
	Prober  Prober
	Traces  Traces
	Log     *slog.Logger
	Metrics prometheus.Registerer
	// Events takes the few lines that are written at every log level.
	Events *slog.Logger
	// Neighbours, if not nil, makes the agent work only while no other process uses the card.
	Neighbours Neighbours
	// Baseline, if not nil, measures the baseline that the agent announces and adds to its results.
	Baseline BaselineMeter
	// HearComparison, if not nil, gets what other agents have found of their forks. It must not block.
	HearComparison func(proto.ForkComparison)
	// ListCommands, if not nil, returns Commands and CommandsRefused of a new description, without waiting for a run.
	ListCommands func() (texts map[string]string, refusal string)
	// Siblings is the same for all agents of one process. It may be nil for an agent that has a process to itself.
	Siblings *Siblings
}

// Agent works for one card. Run is called once.
type Agent struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	metrics *metrics
	outbox  *outbox
	self    *presence
	running atomic.Pointer[current] // nil for none
	drain   drain
	orders  orders
	sharing sharing
	jobs    *jobs
	loopState
}

// loopState is what the agent remembers from one task to the next. Only Run's own
// goroutine uses it.
type loopState struct {
	// reported are the runs whose result is with the queue while their task
	// still lies there: when it comes it is acked, once, and not run again.
	reported map[run]bool
	// suspect says that the last run was a fault of the agent's own, and the card
	// has passed no check since.
	suspect bool
	// read says that the card was read since the last wait for a task, so that it
	// is read once for each.
	read     bool
	baseline baselineState
	edits    edits
	// leftovers remembers which jobs are changed by their own output.
	leftovers leftover.Judge
	// announcedLists are the lists of left-out files that the log has named.
	announcedLists []string
	// idle drains an agent that has had no task for Config.IdleTimeout, so that a batch system gets its card back.
	// Time in quarantine counts.
	idle *time.Timer
}

// run is one execution of a task that counts.
type run struct {
	task  proto.TaskID
	fence proto.Fence
}

// New returns an agent and starts nothing. It makes the work folder.
func New(cfg Config, deps Deps) (*Agent, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if deps.Queue == nil || deps.Prober == nil || deps.Traces == nil {
		return nil, errors.New("an agent needs a queue, a prober and a trace store")
	}
	deps.Log = cmp.Or(deps.Log, slog.New(slog.DiscardHandler))
	deps.Events = cmp.Or(deps.Events, deps.Log)
	deps.Siblings = cmp.Or(deps.Siblings, NewSiblings())
	box, err := openOutbox(cfg.WorkDir)
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(deps.Metrics, box)
	if err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	return &Agent{cfg: cfg, deps: deps, log: deps.Log, metrics: m, outbox: box, jobs: newJobs(),
		self:      &presence{wake: make(chan struct{}, 1), first: make(chan struct{})},
		drain:     drain{wake: make(chan struct{}, 1), begun: make(chan struct{})},
		loopState: loopState{reported: map[run]bool{}},
		sharing:   sharing{turn: make(chan struct{}, 1), occupancy: occupancy{resumeAfter: cfg.ResumeAfter}}}, nil
}

// Ready is closed when the agent has announced itself for the first time.
func (a *Agent) Ready() <-chan struct{} { return a.self.first }

// IDOf derives an agent's id from its card's UUID: lower case, [a-z0-9-].
func IDOf(uuid string) proto.AgentID {
	return proto.AgentID(strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return unicode.ToLower(r)
		}
		return '-'
	}, uuid))
}
