package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/proto"
)

// cannotForkError says why a job's runs cannot be forked, as a clause about the job.
type cannotForkError string

func (e cannotForkError) Error() string { return string(e) }

// errStaleFork is returned for a forked run that does not count, since a file of its imports has changed meanwhile.
var errStaleFork = errors.New("a file has changed since the warm interpreter read it")

// taskRuns makes the runs that one task of a user's job takes.
type taskRuns struct {
	prober *Prober
	start  *forking.Start
	group  *forking.Group
	// seconds is the sum of their Evidence.Seconds.
	seconds float64
}

// runForkedOrFresh forks a task from a warm interpreter where that is known to make no difference.
func (p *Prober) runForkedOrFresh(ctx context.Context, task proto.Task) (observed, error) {
	start, freshBecause := p.findStart(task)
	if start == nil {
		seen, err := p.runOnce(ctx, task, nil)
		seen.Evidence.FreshBecause = freshBecause
		return seen, err
	}
	runs := taskRuns{prober: p, start: start, group: start.GroupOf(task.Cell)}
	seen, err := runs.run(ctx, task)
	if err == nil && forking.IsSharedEnd(task) {
		runs.compareForOthers(ctx, task, &seen)
	}
	seen.Evidence.Seconds = runs.seconds
	return seen, err
}

// findStart returns nil for a task that no warm interpreter serves, and for a command also the reason.
func (p *Prober) findStart(task proto.Task) (start *forking.Start, freshBecause string) {
	cell := task.Cell
	_, isCommand := cell.Workload.Command()
	// Outside a sandbox, a function is forked from the runner itself.
	isServed := isCommand || (cell.Workload.IsFunction() && p.isSandboxed(cell.Workload))
	// A spot check looks for changes that no file shows.
	if !isServed || task.SpotCheck || p.imported.Load() == nil {
		return nil, ""
	}
	python, isPlain := forking.ParsePython(p.jobs.Commands[cell.Workload.Name].Words.For(cell))
	if isCommand && !isPlain {
		return nil, "its command is not plain Python"
	}
	if cell.QuotaKind == proto.QuotaProcess {
		return nil, "a process quota needs the runner's MPS server"
	}
	python.Arguments = nil
	key := fmt.Sprintf("%q %q", python, runner.ReadAtImport(cell.Env))
	known := p.memoryOf(cell.Workload)
	if known.starts[key] == nil {
		known.starts[key] = forking.NewStart(python)
	}
	return known.starts[key], ""
}

func (r *taskRuns) run(ctx context.Context, task proto.Task) (observed, error) {
	seen, hasForked, err := r.tryFork(ctx, task)
	if ctx.Err() != nil || (hasForked && err == nil && seen.describe().IsAboutMemory()) {
		return seen, err
	}
	// Any other failure may be the fork's own.
	hasFailed := hasForked && err == nil
	if hasFailed || err != nil {
		r.giveUpFork(task, err)
	}
	seen, err = r.runFresh(ctx, task)
	if err == nil && hasFailed && seen.describe().HasPassed() {
		r.group.FreshBecause = describeDifference(task.Cell, "failed")
		seen.Evidence.FreshBecause = r.group.FreshBecause
	}
	return seen, err
}

// giveUpFork ends the warm interpreter after a fork has failed. err is nil if only its job has.
func (r *taskRuns) giveUpFork(task proto.Task, err error) {
	if reason, isLasting := errors.AsType[cannotForkError](err); isLasting {
		r.group.FreshBecause = string(reason)
		r.prober.cfg.Log.Info("a job's runs are no longer forked", "task", task.ID, "why", reason)
	} else if err != nil {
		r.prober.cfg.Log.Info("a forked run does not count", "task", task.ID, "why", err)
	}
	r.prober.endWarm(task.Cell.Workload.Name)
}

// addEnds gives the group the ends that a task lacks, from other agents or else from recordings of its own.
func (r *taskRuns) addEnds(ctx context.Context, task proto.Task) error {
	lacking := r.group.ListExtraRecordings(task, r.prober.isSandboxed(task.Cell.Workload))
	if own := r.group.FindOwn(); own != nil && task.IsShared && len(lacking) > 0 {
		var err error
		if lacking, err = r.adoptEnds(ctx, own, lacking); err != nil {
			return err
		}
	}
	for _, recording := range lacking {
		if _, err := r.runFresh(ctx, recording); err != nil {
			return err
		}
	}
	return nil
}

// tryFork forks a task if it lies between two fresh runs, and forks have equalled those.
func (r *taskRuns) tryFork(ctx context.Context, task proto.Task) (seen observed, hasForked bool, err error) {
	if err := r.addEnds(ctx, task); err != nil {
		return seen, false, err
	}
	for { // one comparison can narrow the plan, which undoes the other
		ends := r.group.FindEnds(task)
		if ends == nil {
			return seen, hasForked, nil
		}
		at := slices.IndexFunc(ends, func(end *forking.Reference) bool { return !end.IsConfirmed })
		if at < 0 {
			break
		}
		forked, err := r.confirm(ctx, ends[at])
		if err != nil {
			return seen, false, err
		}
		if ends[at].IsRepeatedBy(task) {
			seen, hasForked = forked, true
		}
	}
	if hasForked {
		return seen, true, nil
	}
	if seen, err = r.runForked(ctx, task); err != nil {
		return seen, true, err
	}
	if why := r.group.FindOtherImports(task.Cell, seen.describe()); why != "" {
		return seen, true, cannotForkError(why)
	}
	return seen, true, nil
}

// confirm repeats a fresh run in a fork, and returns that if the two are equal.
func (r *taskRuns) confirm(ctx context.Context, fresh *forking.Reference) (observed, error) {
	task := repeatOf(fresh)
	forked, err := r.runForked(ctx, task)
	if err != nil {
		return forked, err
	}
	difference := forking.FindDifference(fresh.Run, forked.describe(), sizeNoise)
	if difference != "" { // the fresh run may have been the one that filled a cache, such as a compiler's
		first, plan := fresh.Run, r.start.Plan()
		again, err := r.runFresh(ctx, fresh.Task)
		if err != nil {
			return forked, err
		}
		if r.start.Plan() != plan { // it has imported less than the fork
			return r.confirm(ctx, fresh)
		}
		difference = forking.FindDifference(again.describe(), forked.describe(), sizeNoise)
		byItself := forking.FindDifference(first, again.describe(), sizeNoise)
		if difference != "" && byItself != "" {
			return forked, cannotForkError("it varies by itself: a second fresh run " + byItself)
		}
	}
	if difference != "" || !forked.describe().IsAboutMemory() {
		return forked, cannotForkError(describeDifference(task.Cell, cmp.Or(difference, "failed")))
	}
	if err := r.checkLeftFiles(ctx, fresh, forked.describe()); err != nil {
		return forked, err
	}
	r.group.Confirm(fresh, forked.describe())
	return forked, nil
}

// repeatOf returns the task that repeats a reference in a fork. A library whose threads are gone in a fork waits for
// them for ever, so it gets little time.
func repeatOf(fresh *forking.Reference) proto.Task {
	task := fresh.Task
	task.TimeoutSeconds = min(task.TimeoutSeconds, int((time.Minute + 3*fresh.Run.Took).Seconds()))
	return task
}

// checkLeftFiles returns a cannotForkError if the files of a fork that has equalled a reference change later forks.
// Those share what a package has chosen at its import, such as a new folder for each run's files.
func (r *taskRuns) checkLeftFiles(ctx context.Context, fresh *forking.Reference, fork forking.Run) error {
	repeat := func(task proto.Task, want forking.Run) error {
		got, err := r.runForked(ctx, task)
		if err != nil {
			return err
		}
		if difference := forking.FindDifference(want, got.describe(), sizeNoise); difference != "" {
			return cannotForkError(describeDifference(task.Cell, difference) + " after another had left files")
		}
		return nil
	}

	if fork.HasLeftFiles {
		if err := repeat(repeatOf(fresh), fork); err != nil {
			return err
		}
	}
	if other := r.group.FindSecondSize(fresh, fork); other != nil {
		return repeat(repeatOf(other), other.Run)
	}
	return nil
}

func describeDifference(cell proto.Cell, how string) string {
	return fmt.Sprintf("a forked run at length %d and batch %d %s", cell.SeqLen, cell.Batch, how)
}

func (r *taskRuns) runFresh(ctx context.Context, task proto.Task) (observed, error) {
	seen, err := r.prober.runOnce(ctx, task, nil)
	r.seconds += seen.Evidence.Seconds
	if err == nil {
		seen.Evidence.FreshBecause = r.group.AddFresh(task, seen.describe(), sizeNoise)
	}
	return seen, err
}

func (r *taskRuns) runForked(ctx context.Context, task proto.Task) (observed, error) {
	seen, err := r.prober.runOnce(ctx, task, r.start.Plan())
	r.seconds += seen.Evidence.Seconds
	if errors.Is(err, errStaleFork) {
		if r.group.StaleForks++; r.group.StaleForks > 1 { // once may be a user's edit
			return seen, cannotForkError("its runs change a file or folder that a package reads when it is imported")
		}
	}
	if why := r.group.FindDeparture(task.Cell, seen.describe()); err == nil && why != "" {
		return seen, cannotForkError(why)
	}
	return seen, err
}

func (o observed) describe() forking.Run {
	return forking.Run{
		Evidence: o.Evidence, Allocations: o.DigestAllocations(), Took: o.took, ProcessorTime: o.processorTime,
		Loads: o.loads, Interpreter: o.interpreter, HasLeftFiles: len(o.Files.Left) > 0,
	}
}
