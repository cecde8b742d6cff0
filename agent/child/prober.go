package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/agent/internal/scratch"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/stall"
	"github.com/oomfleet/oomfleet/proto"
)

// ErrClosed is returned by calls after Close.
var ErrClosed = errors.New("prober is closed")

// Prober runs tasks on one card, one at a time, in processes of their own. It
// keeps a warm runner between runs and starts another when that one broke.
//
// Errors of its methods mean that nothing was learnt about any cell; their text
// is one sentence that says what to do. What a run itself did wrong is evidence.
type Prober struct {
	cfg Config
	// shared is nil unless Config.Shared is set.
	shared *sharedCard
	// busy holds the right to use what follows; capacity 1.
	busy chan struct{}
	tree *tree
	// jobs stay the same during a task.
	jobs JobConfig
	// stuck is a killed tree that did not go away: nothing is started beside it.
	stuck    *tree
	identity probe.Identity
	// read says that Describe has read the card since the last run: the next one
	// does not read it again.
	read   bool
	runs   int
	closed bool
	// files reads the jobs' files, and imported is what the last Python runner imported. Neither needs busy.
	files    jobwatch.Reader
	imported atomic.Pointer[jobwatch.Usage]
	// knownContext is the bytes of the last baseline's CUDA context, or 0.
	knownContext atomic.Int64
	// memories are those of commands and workload functions, by their names.
	memories map[string]*jobMemory
	// warm has their warm interpreters, by the same names.
	warm map[string]*warmRunner
	// heard needs no busy.
	heard heardComparisons
	// weakerSandbox and namedFolders are what has been logged, so that it is not logged again.
	weakerSandbox string
	namedFolders  map[scratch.Folder]bool
}

// New returns a prober. It starts no runner: the first call does.
func New(cfg Config) (*Prober, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("prober: %w", err)
	}
	cfg.Timing = cfg.Timing.withDefaults()
	meter := withTimeout(cfg.Meter, cfg.Timing.Meter)
	if cfg.Meter != nil {
		cfg.Meter = meter
	}
	var shared *sharedCard
	if cfg.Shared {
		// A command runs elsewhere, and may be able to write only where the journals are.
		report, err := filepath.Abs(filepath.Join(cfg.WorkDir, journalFolder, "outside-allocator"))
		if err != nil {
			return nil, fmt.Errorf("prober: %w", err)
		}
		shared = &sharedCard{meter: meter, report: report}
		cfg.Extra = append(slices.Clip(cfg.Extra), runner.SharedOption+report)
	}
	if cfg.Virtual {
		cfg.Extra = append(slices.Clip(cfg.Extra), runner.VirtualOption)
	}
	p := &Prober{cfg: cfg, shared: shared, busy: make(chan struct{}, 1),
		memories: map[string]*jobMemory{}, warm: map[string]*warmRunner{}, namedFolders: map[scratch.Folder]bool{}}
	p.heard.arrived = make(chan struct{}, 1)
	if err := p.checkSandbox(); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Prober) acquire(ctx context.Context) error {
	select {
	case p.busy <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if p.closed {
		<-p.busy
		return ErrClosed
	}
	return nil
}

func (p *Prober) release() { <-p.busy }

// Describe says what the prober runs on, as of now: the card is asked again at
// each call, and a runner that was started on another driver is replaced.
func (p *Prober) Describe(ctx context.Context) (probe.Description, error) {
	if err := p.acquire(ctx); err != nil {
		return probe.Description{}, err
	}
	defer p.release()
	p.takeUpJobs()
	p.tidyScratch("", nil)
	p.removeAbandonedSandboxes()
	p.read = false
	if err := p.ensure(ctx); err != nil {
		return probe.Description{}, err
	}
	p.read = true
	return p.describe()
}

func (p *Prober) describe() (probe.Description, error) {
	hello, id := p.tree.hello, p.identity
	if hello.Simulated {
		id = probe.Identity{GPU: hello.GPU, Driver: hello.Driver, UUID: hello.UUID, Total: proto.Bytes(hello.TotalBytes)}
	}
	d := probe.Description{
		Stack: proto.Stack{GPU: id.GPU, Driver: id.Driver, CUDA: hello.CUDA, Torch: hello.Torch,
			Transformers: hello.Transformers, Python: hello.Python},
		Card:      proto.Card{UUID: id.UUID, Total: id.Total},
		Simulated: hello.Simulated || p.cfg.Virtual,
	}
	d.Commands, d.CommandsRefused = p.ListCommands()
	d.WatchesJobs = p.imported.Load() != nil
	for _, name := range hello.QuotaKinds {
		kind, err := proto.ParseQuotaKind(name)
		if err != nil {
			return probe.Description{}, violation(err)
		}
		d.QuotaKinds = append(d.QuotaKinds, kind)
	}
	return d, nil
}

// ensure has a runner ready that was started on the card as it is now.
func (p *Prober) ensure(ctx context.Context) error {
	if p.stuck != nil {
		if !closed(p.stuck.ended) {
			return p.stuck.wait(0)
		}
		p.stuck = nil
	}
	if p.tree != nil && !p.tree.idle() {
		p.cfg.Log.Warn("the runner exited or sent unexpected output while idle, restarting it")
		if err := p.kill(p.tree); err != nil {
			return err
		}
	}
	if p.cfg.Meter != nil && !p.read {
		id, err := p.cfg.Meter.Identify()
		if err != nil {
			return fmt.Errorf("read the card: %w", err)
		}
		if p.tree != nil && id != p.identity {
			p.cfg.Log.Info("the GPU or driver changed, restarting the runner", "was", p.identity, "is", id)
			p.endAllWarm()
			if err := p.kill(p.tree); err != nil {
				return err
			}
		}
		p.identity = id
	}
	return p.startUnlessFresh(ctx)
}

// startUnlessFresh starts a runner, unless there is one whose libraries are still those that are installed.
func (p *Prober) startUnlessFresh(ctx context.Context) error {
	if p.tree == nil {
		return p.start(ctx)
	}
	stale := p.findStaleImports()
	if len(stale) == 0 {
		return nil
	}
	p.cfg.Log.Info("libraries have changed, restarting the runner", "changed", stale.Sorted())
	if err := p.stopRunner(); err != nil {
		return err
	}
	return p.start(ctx)
}

// start starts a runner and waits for its hello.
func (p *Prober) start(ctx context.Context) error {
	journal, err := p.newJournal("runner")
	if err != nil {
		return fmt.Errorf("%w: make room in the agent's --work-dir", err)
	}
	cfg := p.cfg
	if journal.Path != "" {
		cfg.Extra = append(slices.Clip(cfg.Extra), jobwatch.EnvJournal+"="+journal.Path)
	}
	t, err := startTree(cfg)
	if err != nil {
		return err
	}
	p.tree = t
	event, err := p.awaitFirstEvent(ctx, t)
	if err == nil {
		err = p.checkHello(event)
	}
	if err == nil {
		err = p.noteImports(journal)
	}
	if err == nil {
		return nil
	}
	if stuck := p.kill(p.tree); stuck != nil {
		return stuck
	}
	switch {
	case errors.Is(err, errTimeout):
		return fmt.Errorf("runner %s printed nothing for %v, last output: %s: run it by hand to see what it waits for",
			p.commandLine(), p.cfg.Timing.Hello, cmp.Or(t.stderr.lastLine(), "none"))
	case errors.Is(err, io.EOF):
		return p.startFailure(t)
	default:
		return err
	}
}

// awaitFirstEvent waits for as long as a new runner makes progress.
func (p *Prober) awaitFirstEvent(ctx context.Context, t *tree) (runner.Event, error) {
	stalled, stopWatch := stall.Watch(t.cmd.Process.Pid, p.cfg.Timing.Hello)
	defer stopWatch()
	return t.next(ctx, stalled)
}

// checkHello takes a runner's first event.
func (p *Prober) checkHello(event runner.Event) error {
	switch e := event.(type) {
	case *runner.Hello:
		switch {
		case e.Protocol != runner.Protocol:
			return fmt.Errorf("runner %s speaks protocol %d and this agent %d: use the runner that came with this build", p.commandLine(), e.Protocol, runner.Protocol)
		case e.Simulated && (e.GPU == "" || e.Driver == "" || e.UUID == "" || e.TotalBytes <= 0):
			return violation(errors.New("a simulated runner's startup message needs gpu, driver, uuid and total_bytes"))
		case !e.Simulated && p.cfg.Meter == nil:
			return errors.New("this runner uses a real GPU, but the agent cannot read GPU memory use: start the agent without --sim")
		}
		if e.StartsCUDA != "" {
			p.cfg.Log.Info("an import starts CUDA, so each run makes it anew", "import", e.StartsCUDA)
		}
		p.tree.hello = e
		return nil
	case *runner.Fault:
		return errors.New(e.Message)
	default:
		return violation(fmt.Errorf("first event is %T, not the startup message", event))
	}
}

// startFailure says why a runner ended before its hello.
func (p *Prober) startFailure(t *tree) error {
	if t.cmd.ProcessState.ExitCode() == exitNotFound {
		return fmt.Errorf("runner %s could not be started (%s): install it or name another interpreter with --python",
			p.cfg.Command[0], strings.TrimPrefix(t.stderr.lastLine(), "guard: "))
	}
	return fmt.Errorf("runner %s exited during startup: %s: run it by hand to see more", p.commandLine(), t.exitReason())
}

// kill ends the runner or a warm interpreter. After an error its tree is stuck.
func (p *Prober) kill(t *tree) error {
	if t == p.tree {
		p.tree = nil
	}
	if err := t.kill(p.cfg.Timing.Gone); err != nil {
		p.stuck = t
		return err
	}
	return nil
}

func (p *Prober) commandLine() string { return strings.Join(p.cfg.Command, " ") }

// Close ends the runner and everything below it, and waits for that. A run in
// progress is waited for: cancel its context first.
func (p *Prober) Close() error {
	p.busy <- struct{}{}
	defer p.release()
	p.closed = true
	err := p.stopRunner()
	for workload := range p.memories {
		p.forget(workload)
	}
	return err
}

// stopRunner ends the runner, if there is one, in good order, and the warm interpreters.
func (p *Prober) stopRunner() error {
	p.endAllWarm()
	if p.tree == nil {
		return nil
	}
	// A runner may hold more than processes (a daemon's folder): it is asked
	// first, and has as long for that as a run has after its kill.
	t := p.tree
	t.requests.Close() //nolint:errcheck // closing twice is no harm
	if t.wait(p.cfg.Timing.Kill) == nil {
		p.tree = nil
		return nil
	}
	return p.kill(p.tree)
}
