package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// AgentOptions are how one agent runs.
type AgentOptions struct {
	Config, WorkDir, MetricsAddr string
	// Host is the name that the agent reports; empty for the machine's own.
	Host string
	// A real or a virtual card:
	Python, PythonPath, Card string
	Commands                 []string
	// AllCards runs an agent for each real card, in place of Card.
	AllCards bool
	// Virtual is the model of a virtual card; zero for a real one.
	Virtual virtualgpu.Card
	// NoSandbox lets all jobs write the real files.
	NoSandbox bool

	// A simulated card:
	Sim       bool
	SimDriver string
	SimCard   int
	SimOdd    sim.Oddities
	SimArgs   []string
	// SimNeighbour is sim.Meter.Neighbour.
	SimNeighbour string

	// When the agent works, and when it ends:
	Drain, Idle, ResumeAfter time.Duration
	OnlyWhenIdle, OnDemand   bool

	Child bool
	Ready func(address string) // if not nil, called when an agent can take work

	// followJobs is child.Config.FollowJobs. RunAgent sets it.
	followJobs func() child.JobConfig
}

// makeWorkDir creates the work folder, by default in the user's cache.
func (f *AgentOptions) makeWorkDir() error {
	if f.WorkDir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return fmt.Errorf("find a work folder: %w; name one with --work-dir", err)
		}
		card := f.Virtual.Name + f.Card
		if card == "" && !f.Sim {
			card, _, _ = strings.Cut(os.Getenv("CUDA_VISIBLE_DEVICES"), ",")
		}
		if f.AllCards {
			card = "all"
		}
		f.WorkDir = filepath.Join(cache, "oomfleet", "agent-"+strings.NewReplacer("/", "-", " ", "-").Replace(card))
	}
	if err := os.MkdirAll(f.WorkDir, 0o700); err != nil {
		return fmt.Errorf("create the agent's work folder: %w: choose a writable one with --work-dir", err)
	}
	return nil
}

// RunAgent runs an agent, or one for each card, and serves their metrics. When ctx ends, they are drained.
func (a *Process) RunAgent(ctx context.Context, fleet *config.Fleet, f AgentOptions) error {
	if !f.Sim {
		a.Events.Info("starting: this agent is listed once it has loaded PyTorch, which can take minutes", "role", "agent", "python", f.Python)
	}
	if err := f.makeWorkDir(); err != nil {
		return err
	}
	certificates, err := WatchCertificates(fleet, nil, a.Events)
	if err != nil {
		return err
	}
	jobs, err := newJobsFile(fleet, f, a.Events)
	if err != nil {
		return err
	}
	f.followJobs = jobs.Current
	listener, err := net.Listen("tcp", f.MetricsAddr)
	if err != nil {
		return fmt.Errorf("listen for /metrics: %w: name another address with --metrics-addr", err)
	}
	f.MetricsAddr = listener.Addr().String()
	if f.Child {
		f.Drain = 0 // its parent waits for it, or has died
	}
	reg := NewMetrics()
	metrics := promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
	run := func(ctx context.Context) error { return a.runCard(ctx, fleet, f, reg) }
	if f.AllCards && !f.Sim && f.Virtual.Name == "" { // the others are one card
		cards, err := a.newCardSet(fleet, f)
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		metrics = cards.serveMetrics(reg)
		run = cards.run
	}
	// The other parts outlive ctx: they end with the agents, which end drained.
	return runAll(context.WithoutCancel(ctx),
		func(others context.Context) error {
			ctx, drain := context.WithCancel(ctx)
			defer drain()
			defer context.AfterFunc(others, drain)()
			return run(ctx)
		},
		certificates.Run,
		jobs.Run,
		func(ctx context.Context) error { return ServeHTTP(ctx, listener, MetricsHandler(metrics)) },
	)
}

// runCard runs the agent of one card until it fails or has been drained, as it is when ctx ends.
func (a *Process) runCard(
	ctx context.Context, fleet *config.Fleet, f AgentOptions, reg prometheus.Registerer,
) (err error) {
	log := a.Log.With("component", "agent")
	cfg, closeCard, err := proberConfig(ctx, fleet, f, log)
	if err != nil {
		return err
	}
	defer closeCard()
	prober, err := child.New(cfg)
	if err != nil {
		return err
	}
	var _ agent.JobFiles = prober // without this the agent would watch no job
	defer func() { err = errors.Join(err, prober.Close()) }()
	host, _ := os.Hostname() // shown only; an agent without a name is one all the same
	store, err := awaitService(ctx, log, func() (*trace.Store, error) {
		return ReopenTraces(ctx, fleet.Traces, "agent "+host+" "+f.WorkDir, log)
	})
	if err != nil {
		return err
	}
	queueing := QueueConfig(fleet.Queue, "agent")
	queueing.Agent, queueing.Log = true, log
	q, err := awaitService(ctx, log, func() (*natsq.Queue, error) { return natsq.Open(ctx, queueing) })
	if err != nil {
		return QueueRefused(err)
	}
	defer q.Close()
	deps := proberDeps(prober, cfg)
	deps.Queue = q
	deps.Traces = store
	deps.Log = log
	deps.Events = a.Events
	deps.Metrics = reg
	deps.Siblings = a.siblings
	service, err := agent.New(agent.Config{WorkDir: f.WorkDir, Host: cmp.Or(f.Host, host), PID: os.Getpid(), Version: a.Version,
		IdleTimeout: f.Idle, OnDemand: f.OnDemand, ResumeAfter: f.ResumeAfter}, deps)
	if err != nil {
		return err
	}
	return runAll(context.WithoutCancel(ctx),
		runUntilDrained(ctx, service, f.Drain),
		func(ctx context.Context) error {
			select {
			case <-service.Ready():
				a.LogStart("agent", "simulated", f.Sim || cfg.Virtual, "metrics", f.MetricsAddr, "work_dir", f.WorkDir)
				if f.Ready != nil {
					f.Ready(f.MetricsAddr)
				}
				<-ctx.Done()
			case <-ctx.Done():
			}
			return nil
		},
	)
}

// runUntilDrained returns the part that runs an agent, and drains it when signalled ends.
func runUntilDrained(signalled context.Context, service *agent.Agent, within time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, end := context.WithCancel(ctx)
		defer end()
		defer context.AfterFunc(signalled, func() {
			select {
			case <-service.Ready():
				service.Drain("its process received a stop signal", within)
			default: // it has nothing to finish
				end()
			}
		})()
		return service.Run(ctx)
	}
}

// firstDriver returns the driver with which a simulated card first ran in a work folder. With that, the card keeps its
// id through a rollout as a real one does, while agents in other folders may still share its number.
func firstDriver(workDir string, card sim.Config) (string, error) {
	path := filepath.Join(workDir, fmt.Sprintf("sim-card-%d", card.Card))
	if first, _ := os.ReadFile(path); len(first) > 0 { // a new card has no file
		return string(first), nil
	}
	if err := os.WriteFile(path, []byte(card.Driver), 0o600); err != nil {
		return "", fmt.Errorf("write to the agent's work folder: %w: choose a writable one with --work-dir", err)
	}
	return card.Driver, nil
}

// proberConfig says which runner to start: this binary's simulated GPU, or
// Python on a real or a virtual card.
func proberConfig(ctx context.Context, fleet *config.Fleet, f AgentOptions, log *slog.Logger) (child.Config, func(), error) {
	self, err := os.Executable()
	if err != nil {
		return child.Config{}, nil, fmt.Errorf("find the fleetctl executable: %w", err)
	}
	cfg := child.Config{Guard: []string{self, "internal", "guard"}, Environ: os.Environ(), Log: log,
		WorkDir: f.WorkDir, Shared: f.OnlyWhenIdle, FollowJobs: f.followJobs}
	if f.Virtual.Name != "" {
		remove, err := useVirtualGPU(ctx, &cfg, f)
		return cfg, remove, err
	}
	if f.Sim {
		driver, err := fleet.SimulatedDriver(f.SimDriver)
		if err != nil {
			return cfg, nil, exitcode.WrongInput(err)
		}
		offset, err := driver.Offset()
		if err != nil {
			return cfg, nil, exitcode.WrongInput(err)
		}
		card := sim.Config{Driver: driver.Driver, ContextOffset: offset, Card: f.SimCard, Odd: f.SimOdd}
		if !f.Child { // its parent has made a key for the id that follows from the present driver
			if card.FirstDriver, err = firstDriver(f.WorkDir, card); err != nil {
				return cfg, nil, err
			}
		}
		cfg.Command = append([]string{self, "internal", "simrunner"}, append(card.Flags(), f.SimArgs...)...)
		if f.OnlyWhenIdle || f.SimOdd.Display > 0 || f.SimNeighbour != "" {
			cfg.Meter = sim.Meter{Config: card, Neighbour: f.SimNeighbour}
		}
		return cfg, func() {}, nil
	}
	card, id, err := gpu.Open(f.Card)
	if err != nil {
		return cfg, nil, err
	}
	if cfg.Command, err = child.PythonCommand(f.Python, f.WorkDir); err != nil {
		card.Close()
		return cfg, nil, err
	}
	cfg.Meter = card
	// The runner sees this card alone, as device 0.
	cfg.Extra = []string{"CUDA_VISIBLE_DEVICES=" + id.UUID, "OOMFLEET_CARD=" + id.UUID, "OOMFLEET_WORKLOADS=" + f.PythonPath}
	if f.PythonPath != "" {
		cfg.Extra = append(cfg.Extra, "PYTHONPATH="+f.PythonPath)
	}
	if !f.NoSandbox {
		useSandbox(&cfg)
		cfg.Sandbox.IsOnRealGPU = true
		cfg.Sandbox.MayBeUnused = true
	}
	return cfg, card.Close, nil
}
