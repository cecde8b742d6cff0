package child

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxWarm bounds an agent's warm interpreters. Each holds up to a gigabyte of the host's memory.
const maxWarm = 3

// warmRunner is a runner that has imported one job's packages. If the job has a sandbox, it lives in there, and nothing
// else may enter that meanwhile: Linux does not let two mounts of an overlay share their changes.
type warmRunner struct {
	tree *tree
	plan *forking.Plan
	// number differs for each that the agent has started and forked from, and is not 0.
	number int
	// journal is what its imports have noted, condensed. That of each fork begins with it.
	journal string
	// imported are the paths that its imports have used. In a sandbox, mounted are those that its forks have used too,
	// since a mounted overlay goes on showing a file that has been replaced.
	imported, mounted jobwatch.Stamps
	// folders are those in which its sandbox lets it write.
	folders []string
	// idle ends it when it has not been used for a while, and lastUsed is when that while began.
	idle     *time.Timer
	lastUsed time.Time
}

// takeWarm returns the job's warm interpreter if it can serve a run with some plan, which is nil for a fresh one. It
// ends one that is out of date or in the way. Call rest after the run.
func (p *Prober) takeWarm(workload string, plan *forking.Plan, box *sandboxedRun) *warmRunner {
	w := p.warm[workload]
	if w == nil || (plan == nil && box == nil) {
		return nil
	}
	isUsable := w.plan == plan && w.idle.Stop() && w.tree.idle()
	if isUsable && box != nil {
		isUsable = !box.NeedsNewMounts && slices.Equal(box.ListNamedFolders(box.dir), w.folders)
	}
	if isUsable {
		changed := cmp.Or(w.imported.FindChange(), w.mounted.FindChange())
		if changed == "" {
			return w
		}
		p.cfg.Log.Info("a file has changed, ending the warm interpreter", "workload", workload, "file", changed)
	}
	p.endWarm(workload)
	return nil
}

// rest begins the time after which an unused warm interpreter ends.
func (w *warmRunner) rest(limit time.Duration) {
	w.lastUsed = time.Now()
	w.idle = time.AfterFunc(limit, func() {
		w.tree.lifeline.Close() //nolint:errcheck // closing twice is no harm
	})
}

// endWarm ends a job's warm interpreter, if it has one.
func (p *Prober) endWarm(workload string) {
	w := p.warm[workload]
	if w == nil {
		return
	}
	delete(p.warm, workload)
	if err := p.kill(w.tree); err != nil {
		p.cfg.Log.Warn("cannot end a warm interpreter", "workload", workload, "error", err)
	}
}

func (p *Prober) endAllWarm() {
	for workload := range p.warm {
		p.endWarm(workload)
	}
}

// startWarm starts a job's warm interpreter. Call rest after its first run.
func (p *Prober) startWarm(ctx context.Context, r *run, plan *forking.Plan) (*warmRunner, error) {
	if len(p.warm) >= maxWarm {
		byLastUse := func(a, b string) int { return p.warm[a].lastUsed.Compare(p.warm[b].lastUsed) }
		p.endWarm(slices.MinFunc(slices.Collect(maps.Keys(p.warm)), byLastUse))
	}
	// Its forks go on with the journal that it has, so that must be the one of runs.
	journal, err := p.newJournal(runJournal)
	if err != nil {
		return nil, err
	}
	cfg := p.cfg
	if cfg.Command, err = r.describeWarmStart(cfg.Command, plan, journal); err != nil {
		return nil, err
	}
	t, err := startTree(cfg)
	if err != nil {
		return nil, err
	}
	w := &warmRunner{tree: t, plan: plan, number: p.runs + 1, imported: jobwatch.Stamps{CountsEntries: true}}
	workload := r.task.Cell.Workload.Name
	p.warm[workload] = w
	if err = p.awaitWarmHello(ctx, t); err == nil {
		err = p.noteWarmImports(w, r, journal)
	}
	if err != nil {
		p.endWarm(workload)
		return nil, err
	}
	p.cfg.Log.Info("started a warm interpreter", "workload", workload, "modules", len(plan.Modules))
	return w, nil
}

// describeWarmStart writes the plan, and returns the runner's command line.
func (r *run) describeWarmStart(runnerWords []string, plan *forking.Plan, journal jobwatch.Journal) ([]string, error) {
	start := runner.Request{Env: runner.ReadAtImport(r.task.Cell.Env), Journal: journal.Path}
	inside := *plan
	if r.command != nil {
		python, _ := forking.ParsePython(r.command.Args) // the plan was made for it
		env := slices.DeleteFunc(slices.Clone(r.command.Env), recorder.IsOfOrder)
		interpreter := append([]string{python.Program}, python.Options...)
		start.Command = &runner.Command{Args: interpreter, Dir: r.command.Dir, Env: env}
		inside.Target = r.moveInside(plan.Target)
	}
	if r.sandbox != nil {
		start.Launcher = r.sandbox.launcher
	}
	planFile := journal.Path + ".plan"
	planText, _ := json.Marshal(inside) // strings always encode
	if err := os.WriteFile(planFile, planText, 0o600); err != nil {
		return nil, fmt.Errorf("write what a warm interpreter imports: %w", err)
	}
	startText, _ := json.Marshal(start) // as above
	return slices.Concat(runnerWords, []string{runner.BecomeWarmOption, string(startText), planFile}), nil
}

// moveInside returns the words of a command line as the run's launcher would pass them on.
func (r *run) moveInside(words []string) []string {
	if r.sandbox == nil {
		return words
	}
	return lists.Map(words, r.sandbox.Inside)
}

// forkCommand returns a command as its warm interpreter takes it.
func (r *run) forkCommand() *runner.Command {
	python, _ := forking.ParsePython(r.command.Args) // as in describeWarmStart
	words := r.moveInside(slices.Concat(python.Target, python.Arguments))
	return &runner.Command{Args: words, Env: lists.Keep(r.command.Env, recorder.IsOfOrder), IsScript: true}
}

// awaitWarmHello returns a cannotForkError unless the warm interpreter gets ready, or the context ends.
func (p *Prober) awaitWarmHello(ctx context.Context, t *tree) error {
	event, err := p.awaitFirstEvent(ctx, t)
	switch e := event.(type) {
	case *runner.Hello:
		t.hello = e
		return nil
	case *runner.Fault:
		return cannotForkError(e.Message)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	p.cfg.Log.Warn("a warm interpreter did not start", "error", err, "output", t.stderr.lastLine())
	return cannotForkError("its packages cannot be imported by themselves, as the agent's log shows")
}

func (p *Prober) noteWarmImports(w *warmRunner, r *run, journal jobwatch.Journal) (err error) {
	outside := func(text string) string { return text }
	if box := r.sandbox; box != nil {
		outside = box.Outside
		w.folders = box.ListNamedFolders(box.dir)
	}
	imports := jobwatch.Run{Journal: journal, Place: p.placeOf(r.task.Cell.Workload), Ignored: p.ownFolders()}
	if w.journal, err = p.files.Condense(imports, outside); err != nil {
		return err
	}
	if err := journal.RenamePaths(outside); err != nil {
		return err
	}
	return w.imported.Add(journal, nil, imports.Ignored)
}

// noteRun returns errStaleFork if the run's imports may be older than its manifest says.
func (w *warmRunner) noteRun(r *run, journal jobwatch.Journal, ignored []string) error {
	if changed := w.imported.FindChange(); changed != "" {
		return fmt.Errorf("%w: %s", errStaleFork, changed)
	}
	if r.sandbox == nil {
		return nil
	}
	return w.mounted.Add(journal, listNamedPaths(r.command), ignored)
}

// listNamedPaths returns what a command's arguments would name if they were paths. Native code may have read those.
func listNamedPaths(command *runner.Command) (paths []string) {
	if command == nil {
		return nil
	}
	dir, _ := filepath.Abs(command.Dir) // as in placeOf
	for _, word := range command.Args {
		path := word[strings.IndexByte(word, '=')+1:]
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		paths = append(paths, path)
	}
	return paths
}

// executeBeside runs one of the agent's own commands in the sandbox of a forked run, and returns its output.
func (r *run) executeBeside(ctx context.Context, words []string, input []byte) ([]byte, error) {
	command := &runner.Command{Args: words, Input: r.journal + ".in", Output: r.journal + ".out"}
	if err := os.WriteFile(command.Input, input, 0o600); err != nil {
		return nil, err
	}
	task := proto.Task{TimeoutSeconds: int(r.timing.Hello.Seconds())}
	beside := &run{task: task, command: command, tree: r.tree, timing: r.timing, id: r.id + ".beside"}
	if err := beside.drive(ctx); err != nil {
		return nil, err
	}
	if code := beside.seen.Evidence.ExitCode; code == nil || *code != 0 {
		return nil, fmt.Errorf("%s failed: %.200s", words[0], r.tree.stderr.lastLine())
	}
	return os.ReadFile(command.Output)
}
