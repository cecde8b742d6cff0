package child

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
	"github.com/oomfleet/oomfleet/proto"
)

// Sandbox says how to keep commands and workload functions from the user's files and from the network. Each job gets a
// sandbox of its own, in which a run finds what the earlier ones have written.
type Sandbox struct {
	// Launch is the command that calls sandbox.Launch, and Inspect the one that calls ServeLeftovers.
	Launch, Inspect []string
	// Shared are further folders in which a job's writes must be real.
	Shared []string
	// MayBeUnused says that the agent may get no job that needs one, so it may start on a machine that allows none.
	MayBeUnused bool
	// IsOnRealGPU says that jobs compute true values. They then keep the network, and only a command with arguments
	// for a sweep gets a sandbox, so that its shortened runs do not replace the real job's results. Any other command
	// is the real job, and runs as its user would run it.
	IsOnRealGPU bool
}

func (p *Prober) isSandboxed(w proto.Workload) bool {
	if p.cfg.Sandbox == nil {
		return false
	}
	if p.cfg.Sandbox.IsOnRealGPU {
		return w.HasSweepArguments()
	}
	return w.IsUsersOwn()
}

// ServeLeftovers is the whole of a hidden subcommand, which tells from inside a sandbox what a run has left there.
func ServeLeftovers(in io.Reader, out io.Writer) error { return jobwatch.ServeLeftovers(in, out) }

// sandboxPrefix begins the names of this agent's sandboxes. They lie outside its work folder, which may be within the
// job's own, where the job would come across them.
func (p *Prober) sandboxPrefix() string {
	work, _ := filepath.Abs(p.cfg.WorkDir) // as in placeOf
	return fmt.Sprintf("fleetctl-agent-%.4x-", sha256.Sum256([]byte(work)))
}

func (p *Prober) newSandbox() (*sandbox.Kept, error) {
	kept, err := sandbox.Keep(p.sandboxPrefix(), p.cfg.Sandbox.IsOnRealGPU)
	if err != nil && p.cfg.Sandbox.IsOnRealGPU {
		return nil, fmt.Errorf("a job that is shortened for a sweep needs a sandbox, but %w. "+
			"An agent with --no-sandbox runs it anyway, and it may overwrite your checkpoints", err)
	}
	if err != nil {
		return nil, fmt.Errorf("jobs on a virtual GPU compute rubbish, so they need a sandbox, but %w. "+
			"With --no-sandbox they run anyway, and may overwrite your checkpoints and upload false results", err)
	}
	return kept, nil
}

// checkSandbox fails if jobs need a sandbox, and this machine allows none.
func (p *Prober) checkSandbox() error {
	if p.cfg.Sandbox == nil || p.cfg.Sandbox.MayBeUnused {
		return nil
	}
	kept, err := p.newSandbox()
	if err != nil {
		return err
	}
	return kept.Close()
}

// ensureSandbox gives a job its sandbox, if it needs one and has none yet.
func (p *Prober) ensureSandbox(w proto.Workload) (err error) {
	if !p.isSandboxed(w) {
		return nil
	}
	if known := p.memoryOf(w); known.sandbox == nil {
		known.sandbox, err = p.newSandbox()
	}
	return err
}

// removeAbandonedSandboxes removes those of an agent that was killed.
func (p *Prober) removeAbandonedSandboxes() {
	if p.cfg.Sandbox == nil || len(p.memories) > 0 {
		return
	}
	if err := sandbox.RemoveAbandoned(p.sandboxPrefix()); err != nil {
		p.cfg.Log.Warn("cannot remove the sandbox of an earlier agent", "error", err)
	}
}

// sandboxedRun is a run in its job's sandbox.
type sandboxedRun struct {
	sandbox.Run
	kept *sandbox.Kept
	// launcher is put before a command to run it there, in the folder dir and with the environment env.
	launcher []string
	dir      string
	env      []string
}

// enterSandbox prepares the sandbox for a run that needs one, and finds the warm interpreter that has a plan.
func (p *Prober) enterSandbox(ctx context.Context, r *run, plan *forking.Plan) error {
	workload := r.task.Cell.Workload
	if !p.isSandboxed(workload) {
		r.warm = p.takeWarm(workload.Name, plan, nil)
		return nil
	}
	err := p.layOutSandbox(ctx, r, plan)
	if err != nil && ctx.Err() == nil {
		p.cfg.Log.Warn("a job starts afresh in a new sandbox", "workload", workload.Name, "error", err)
		p.forget(workload.Name)
		err = p.layOutSandbox(ctx, r, plan)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// layOutSandbox must come before the run's journal begins, or the layout would look like the run's own work.
func (p *Prober) layOutSandbox(ctx context.Context, r *run, plan *forking.Plan) error {
	cell, command := r.task.Cell, r.command
	err := p.ensureSandbox(cell.Workload)
	if err != nil {
		return err
	}
	known := p.memoryOf(cell.Workload)
	box := &sandboxedRun{kept: known.sandbox, env: runnerEnv(p.cfg.Environ, p.cfg.Extra)}
	for name, value := range cell.Env {
		box.env = append(box.env, name+"="+value)
	}
	arguments := []string{p.placeOf(cell.Workload).Folder}
	if command != nil {
		box.dir = command.Dir
		arguments = command.Args[1:]
	}
	box.Run, err = known.sandbox.Begin(box.dir, p.listSharedFolders(), arguments)
	if err != nil {
		return fmt.Errorf("prepare the job's sandbox: %w", err)
	}
	box.launcher = append(slices.Clone(p.cfg.Sandbox.Launch), box.Argument())
	r.sandbox = box
	r.seen.refusesAbsolutePaths = box.RefusesAbsolutePaths()
	if r.warm = p.takeWarm(cell.Workload.Name, plan, box); r.warm != nil {
		return nil
	}
	weaker, err := box.execute(ctx, nil, nil)
	if err != nil {
		return fmt.Errorf("prepare the job's sandbox: %w", err)
	}
	if len(weaker) > 0 && string(weaker) != p.weakerSandbox {
		p.weakerSandbox = string(weaker)
		p.cfg.Log.Warn("the sandbox is limited on this machine", "limit", p.weakerSandbox)
	}
	return nil
}

// listSharedFolders returns the folders through which a run talks to the agent.
func (p *Prober) listSharedFolders() []string {
	shared := slices.Clone(p.cfg.Sandbox.Shared)
	for _, name := range []string{journalFolder, recordingFolder, scratchFolder} {
		folder := filepath.Join(p.cfg.WorkDir, name)
		os.MkdirAll(folder, 0o700) //nolint:errcheck // the sandbox says that it is missing
		shared = append(shared, folder)
	}
	return shared
}

// execute runs one of the agent's own commands in the sandbox, and returns its output.
func (box *sandboxedRun) execute(ctx context.Context, command []string, input []byte) ([]byte, error) {
	cmd := exec.CommandContext(ctx, box.launcher[0], slices.Concat(box.launcher[1:], command)...)
	cmd.Dir = box.dir
	cmd.Env = box.env
	cmd.Stdin = bytes.NewReader(input)
	cmd.WaitDelay = pipeTimeout
	output, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %.200s", err, strings.TrimSpace(string(exit.Stderr)))
	}
	return output, err
}

// addSandboxedManifest is addManifest for a run whose changes to files only its sandbox shows.
func (p *Prober) addSandboxedManifest(ctx context.Context, r *run, journal jobwatch.Journal) error {
	left, err := p.readLeftovers(ctx, r, journal)
	if err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("look at what the job has left in its sandbox: %w", err))
	}
	if err := journal.RenamePaths(r.sandbox.Outside); err != nil {
		return err
	}
	if err := p.addManifest(&r.seen, r.task.Cell, journal); err != nil {
		return err
	}
	r.seen.Files = left
	leaveOutOverwritten(&r.seen.Observation)
	return nil
}

func (p *Prober) readLeftovers(ctx context.Context, r *run, journal jobwatch.Journal) (leftover.Files, error) {
	box := r.sandbox
	inside := jobwatch.Run{Journal: journal, Place: p.placeOf(r.task.Cell.Workload), Ignored: p.ownFolders()}
	inside.Place.Home = box.Inside(inside.Place.Home)
	if r.command != nil {
		inside.Place.Folder = box.Inside(inside.Place.Folder)
		inside.Words = lists.Map(r.command.Args, box.Inside)
	}
	var left leftover.Files
	execute := box.execute
	if r.warm != nil {
		execute = r.executeBeside
	}
	answer, err := execute(ctx, p.cfg.Sandbox.Inspect, jobwatch.EncodeRun(inside, box.RealRoot()))
	if err == nil {
		err = json.Unmarshal([]byte(box.Outside(string(answer))), &left)
	}
	return left, err
}

// leaveOutOverwritten stops watching the files that a run has written without reading what they held. The real ones
// have stayed the same, but they are outputs all the same.
func leaveOutOverwritten(seen *probe.Observation) {
	for _, part := range seen.Written {
		_, name := part.Split()
		isWatched := seen.Evidence.Manifest.Parts[part] != ""
		if isWatched && !part.IsCode() && !seen.Files.Found[name] {
			delete(seen.Evidence.Manifest.Parts, part)
			seen.LeftOut[name] = "output"
		}
	}
}

// These are parts of the errors that a job gets from its sandbox.
var (
	refusedWrite = lazyregexp.New(`Read-only file system`)
	deniedWrite  = lazyregexp.New(`(?i)Read-only file system|Permission denied`)
	refusedCall  = lazyregexp.New(`Network is unreachable|failure in name resolution|couldn't connect to|` +
		`HF_HUB_OFFLINE|outgoing traffic has been disabled`)
)

// blame puts what to do in front of the error of a run that its sandbox has probably ended.
func (s *Sandbox) blame(e *proto.Evidence, refusesAbsolutePaths bool) {
	lines := strings.Split(strings.TrimSpace(e.StderrTail), "\n")
	failure := cmp.Or(e.Message, lines[len(lines)-1])
	switch {
	case e.Phase == "done":
	case refusesAbsolutePaths && deniedWrite().MatchString(failure):
		e.Message = "on this machine the sandbox refuses writes to an absolute path in the job's code, " +
			"so make it relative or an argument, or use --no-sandbox: " + failure
	case refusedWrite().MatchString(failure):
		e.Message = "the sandbox refused a write, so name that folder in the command, or use --no-sandbox: " + failure
	case !s.IsOnRealGPU && refusedCall().MatchString(failure):
		e.Message = "the sandbox has no network, so download first, or use --no-sandbox: " + failure
	}
}
