package predict

import (
	"context"
	"log/slog"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Term is a Predictor's work in one term of leadership. It belongs to the
// goroutine of the leader's loop; what it remembers only saves work.
type Term struct {
	*Predictor
	replays *jobs[registry.Key]
	builds  *jobs[registry.FamilyKey]
	fits    *jobs[registry.GroupKey]
	done    *endings
	// costs are what the jobs of the sweeps with work have taken.
	costs map[proto.MatrixID]*sweepCost
	// fitted has the last fit of each group, so that a group with too few recordings
	// is not tried again until it has others.
	fitted map[registry.GroupKey]triedFit
	// cancels end the fits that are running.
	cancels map[registry.GroupKey]context.CancelFunc
	// failures are those of replays and builds since the last audit.
	failures int
}

// triedFit is what a fit was made from. sweeps grows when a sweep joins the group's cells. The fit is then tried again,
// so that whoever waits for that sweep hears of a panic too.
type triedFit struct {
	inputs string
	sweeps int
}

func describeFit(f plan.Fit) triedFit {
	tried := triedFit{inputs: f.Recordings + f.Inputs}
	for _, r := range f.Records {
		tried.sweeps += len(r.Sweeps)
	}
	return tried
}

// mostFits is how many groups of a sweep are fitted at once. Each of their replays waits for its own turn, so a
// slow group does not hold up the others.
const mostFits = 8

// Begin begins a term. spawn runs a job beside the caller; nil starts a goroutine.
func (pr *Predictor) Begin(spawn func(work func())) *Term {
	done := newEndings()
	t := &Term{Predictor: pr, done: done,
		fitted: make(map[registry.GroupKey]triedFit), cancels: make(map[registry.GroupKey]context.CancelFunc),
		replays: newJobs[registry.Key](pr.workers, done),
		builds:  newJobs[registry.FamilyKey](pr.workers, done),
		fits:    newJobs[registry.GroupKey](mostFits, done)}
	t.replays.spawn, t.builds.spawn, t.fits.spawn = spawn, spawn, spawn
	return t
}

// Start begins what a plan asks for, as far as each sweep has room; the rest is asked
// for again by the next plan.
func (t *Term) Start(ctx context.Context, a plan.Agenda) {
	queues, total := a.BySweep()
	t.keepCostsOf(queues)
	for _, q := range queues {
		t.startBuilds(ctx, q)
		t.startReplays(ctx, q)
		t.startFits(ctx, q)
	}
	t.publishBacklog(queues, total)
}

func (t *Term) startReplays(ctx context.Context, q plan.Queue) {
	for r, events := range q.Predict {
		if t.replays.full(q.Sweep) {
			return
		}
		turn := t.newTurn(q.Sweep, events, &t.costs[q.Sweep].replays)
		work := func() error { return turn.run(ctx, func() error { return t.Replay(ctx, r) }) }
		t.replays.start(q.Sweep, r.Key, work, func(err error) {
			turn.finish()
			t.note(ctx, err, "replay of cell "+string(r.Key.Cell))
		})
	}
}

func (t *Term) startBuilds(ctx context.Context, q plan.Queue) {
	for b, events := range q.Build {
		if t.builds.full(q.Sweep) {
			return
		}
		turn := t.newTurn(q.Sweep, events, &t.costs[q.Sweep].builds)
		work := func() error { return turn.run(ctx, func() error { return t.Build(ctx, b) }) }
		t.builds.start(q.Sweep, b.Family, work, func(err error) {
			turn.finish()
			t.note(ctx, err, "program of "+b.Family.Family)
		})
	}
}

func (t *Term) startFits(ctx context.Context, q plan.Queue) {
	for f, events := range q.Fit {
		if t.fits.full(q.Sweep) && t.cancels[f.Key] == nil {
			return
		}
		t.startFit(ctx, f, t.newTurn(q.Sweep, events, &t.costs[q.Sweep].fits))
	}
}

// startFit fits a group, unless the same recordings were tried before and gave
// nothing. A running fit of other inputs is cancelled, and the next plan starts this one.
func (t *Term) startFit(ctx context.Context, f plan.Fit, turn *turn) {
	tried := describeFit(f)
	isRunning := t.cancels[f.Key] != nil && t.fitted[f.Key].inputs == tried.inputs
	if isRunning || t.fitted[f.Key] == tried {
		return
	}
	if cancel := t.cancels[f.Key]; cancel != nil {
		cancel()
		return
	}
	// Groups that differ only in driver or card need the same replays, so they are fitted one after another.
	alike := proto.Coefficients{Group: f.Group}
	alike.Group.Driver, alike.Group.GPU = "", ""
	// The plan may hold an older copy of the sweep, so what the fit changes shows only against the registry's own.
	before := t.Registry.View()
	setBefore := before.Coefficients[f.Key]
	var sweepBefore *registry.Sweep
	if f.Sweep != nil {
		sweepBefore = before.Sweeps[f.Sweep.ID]
	}
	fitting, cancel := context.WithCancel(withTurn(ctx, turn))
	work := func() error {
		if err := t.Fit(fitting, f); fitting.Err() == nil || ctx.Err() != nil {
			return err
		}
		return nil // it was outdated, so its successor need not wait
	}
	began := t.fits.start(turn.sweep, registry.KeyOf(alike), work, func(err error) {
		turn.finish()
		cancelled := fitting.Err() != nil
		cancel()
		delete(t.cancels, f.Key)
		view := t.Registry.View()
		gotChecks := f.Sweep != nil && view.Sweeps[f.Sweep.ID] != sweepBefore
		committed := gotChecks || view.Coefficients[f.Key] != setBefore
		if err != nil || cancelled || committed { // it is asked for again only if it is outdated again
			delete(t.fitted, f.Key)
		}
	})
	if !began {
		cancel()
		return
	}
	t.fitted[f.Key] = tried
	t.cancels[f.Key] = cancel
}

// note logs a replay or a build that failed: the first since the last audit as a
// warning, since a store that is down fails them all.
func (t *Term) note(ctx context.Context, err error, job string) {
	if err == nil || ctx.Err() != nil {
		return
	}
	level := slog.LevelDebug
	if t.failures++; t.failures == 1 {
		level = slog.LevelWarn
	}
	t.Log.Log(ctx, level, "background computation failed, will retry", "job", job, "error", err)
}

// Done gives a function whenever jobs have ended; whoever receives it calls it.
func (t *Term) Done() <-chan func() { return t.done.ready }

// Audited lets what has failed be tried again, less and less often.
func (t *Term) Audited() {
	t.failures = 0
	t.replays.audited()
	t.builds.audited()
	t.fits.audited()
}

// Forget drops what was tried of a registry that a backup has replaced: what came
// of it may be gone.
func (t *Term) Forget() { clear(t.fitted) }

// endTimeout is how long the end of a term waits for its jobs.
const endTimeout = 5 * time.Second

// End joins the jobs, whose context has ended, for a while. To decode and compile
// a recording or to make a program of several cannot be interrupted, and the
// largest that there may be take up to half a minute: what is left behind commits
// nothing, and keeps its processor and memory until it has ended.
func (t *Term) End() {
	t.backlog.Store(&backlog{})
	ended := make(chan struct{})
	go func() { // ends with the work
		t.replays.wg.Wait()
		t.builds.wg.Wait()
		t.fits.wg.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(endTimeout):
		t.Log.Info("stopping without waiting for a recording that is still being read")
	}
}
