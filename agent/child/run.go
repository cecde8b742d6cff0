package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Run runs one task and returns what was seen of it. Under a cancelled context
// it kills the run with everything that it started and returns the cause.
func (p *Prober) Run(ctx context.Context, task proto.Task) (probe.Observation, error) {
	seen, err := p.observe(ctx, task)
	return seen.Observation, err
}

func (p *Prober) observe(ctx context.Context, task proto.Task) (observed, error) {
	_, isCommand := task.Cell.Workload.Command()
	if why := refuseEnv(task.Cell.Env, isCommand); why != "" {
		refusal := proto.Evidence{Exception: "EnvironmentRefused", Message: why, Phase: "start"}
		return observed{Observation: probe.Observation{BadCell: true, Evidence: refusal}}, nil
	}
	if err := p.acquire(ctx); err != nil {
		return observed{}, err
	}
	defer p.release()
	p.takeUpJobs()
	p.forgetIfEdited(task.Cell.Workload)
	if err := p.ensureSandbox(task.Cell.Workload); err != nil { // the agent's other jobs can still run
		refusal := proto.Evidence{Exception: "Unsupported", Message: err.Error(), Phase: "start"}
		return observed{Observation: probe.Observation{Evidence: refusal}}, nil
	}

	runsBefore := p.runs
	seen, err := p.runForkedOrFresh(ctx, task)
	seen.Evidence.Runs = p.runs - runsBefore
	if seen.Evidence.Runs == 0 {
		seen.Evidence.FreshBecause = ""
	}
	return seen, err
}

// runOnce forks a task from the warm interpreter that has a plan, or runs it fresh if that is nil.
func (p *Prober) runOnce(ctx context.Context, task proto.Task, plan *forking.Plan) (seen observed, err error) {
	if _, isCommand := task.Cell.Workload.Command(); isCommand {
		seen, err = p.runCommand(ctx, task, plan)
	} else if seen, err = p.run(ctx, task, nil, plan); seen.Evidence.Exception == proto.ExceptionCaughtOOM {
		cutAtRefusal(&seen.Observation)
	}
	if p.isSandboxed(task.Cell.Workload) {
		p.cfg.Sandbox.blame(&seen.Evidence, seen.refusesAbsolutePaths)
	}
	if seen.mayIncludeOthers() {
		addMissingContext(&seen.Evidence.Meters, proto.Bytes(p.knownContext.Load()))
	}
	seen.sampler.checkSizes(task, &seen.Evidence, seen.outsideFell)
	seen.Room = seen.sampler.describeRoom()
	if err == nil && seen.Evidence.Phase != "done" && p.cfg.Meter != nil {
		// CUDA's errors do not tell a lost card from a job's own fault, but the driver does.
		if _, err = p.cfg.Meter.Identify(); err != nil {
			err = fmt.Errorf("the run failed, and the card does not answer: %w", err)
		}
	}
	return seen, err
}

// run has the runner or a warm interpreter run a task's workload, or else a command.
func (p *Prober) run(
	ctx context.Context, task proto.Task, command *runner.Command, plan *forking.Plan,
) (observed, error) {
	err := p.ensure(ctx)
	p.read = false
	if err != nil {
		return observed{}, err
	}
	r := &run{task: task, command: command, tree: p.tree, timing: p.cfg.Timing}
	if err := p.enterSandbox(ctx, r, plan); err != nil {
		return observed{}, err
	}
	if r.sandbox != nil {
		defer r.sandbox.kept.End()
	}
	if plan != nil && r.warm == nil {
		if r.warm, err = p.startWarm(ctx, r, plan); err != nil {
			return observed{}, err
		}
	}
	journal, err := p.newJournal(runJournal)
	if r.warm != nil {
		defer r.warm.rest(p.cfg.Timing.Warm)
		r.tree = r.warm.tree
		r.seen.interpreter = r.warm.number
		err = cmp.Or(err, journal.Write(r.warm.journal))
	}
	if err != nil {
		return observed{}, fmt.Errorf("%w: make room in the agent's --work-dir", err)
	}
	p.runs++
	r.id = fmt.Sprintf("%s.%d.%d", task.ID, task.Attempt, p.runs)
	r.journal = journal.Path
	r.steps = r.newStepFiles()
	defer r.steps.remove()
	if err := p.watchRun(ctx, r); err != nil {
		return observed{}, err
	}
	r.steps.addTo(&r.seen.Evidence)
	return p.addFiles(ctx, r, journal)
}

// addFiles returns what was seen of a run, with the files that it has used and left.
func (p *Prober) addFiles(ctx context.Context, r *run, journal jobwatch.Journal) (_ observed, err error) {
	if r.sandbox != nil {
		err = p.addSandboxedManifest(ctx, r, journal)
	} else {
		err = p.addManifest(&r.seen, r.task.Cell, journal)
	}
	p.remember(r.task.Cell.Workload, r.seen.Observation)
	if err == nil && r.warm != nil {
		err = r.warm.noteRun(r, journal, p.ownFolders())
	}
	return r.seen, err
}

// watchRun makes a run, and reads the meters beside it.
func (p *Prober) watchRun(ctx context.Context, r *run) error {
	r.tree.stdout.begin()
	r.tree.stderr.begin()
	killsBefore, killsErr := oomKills()
	if p.cfg.Meter != nil {
		r.sampler = newSampler(p.cfg.Meter, r.tree.cmd.Process.Pid, p.cfg.Timing, p.tree.cmd.Process.Pid)
	}
	if p.shared != nil && !p.tree.hello.Simulated {
		defer p.shared.beginRun(r.tree.cmd.Process.Pid, r.task.Cell.QuotaKind)()
	}

	began := time.Now()
	err := r.drive(ctx)
	r.seen.took = time.Since(began)
	if err != nil && ctx.Err() != nil { // kill at once: another process may need the memory
		r.sampler.stop()
		return cmp.Or(p.kill(r.tree), err)
	}
	r.sampler.finish(&r.seen.Evidence)
	if err == nil {
		r.sampler.countUnlisted(ctx, &r.seen.Evidence)
	}
	if kills, err := oomKills(); err == nil && killsErr == nil {
		r.seen.Evidence.HostOOMKills = kills - killsBefore
	} else {
		noteMissing(&r.seen.Evidence.Meters, "host_oom_kills", errors.Join(killsErr, err))
	}
	if err != nil {
		err = p.explainFailure(r, err)
	} else if r.dirty && endOrphans(r.tree, r.began, p.cfg.Timing.Kill) != nil {
		err = p.kill(r.tree) // the next run must find the card as this one did
	}
	if err != nil {
		return err
	}
	if p.cfg.Virtual {
		r.seen.Evidence.Seconds = 0 // the CPU's time says nothing about a GPU's
	}
	r.seen.Evidence.StderrTail = printable(r.tree.stderr.bytes())
	r.seen.sampler = r.sampler
	return nil
}

// explainFailure ends the runner after a run that did not end as the protocol wants, and
// decides whether that is evidence (nil) or leaves us knowing nothing.
func (p *Prober) explainFailure(r *run, cause error) error {
	if stuck := p.kill(r.tree); stuck != nil {
		return stuck
	}
	evidence := &r.seen.Evidence
	switch {
	case errors.Is(cause, errOverdue), errors.Is(cause, io.EOF) && evidence.HostOOMKills > 0:
		// Where the kernel chose the runner itself, that is host memory, not us.
		evidence.Signal = signalName("SIGKILL")
		return nil
	case errors.Is(cause, io.EOF):
		return fmt.Errorf("runner %s ended in the middle of a run: %s", p.commandLine(), r.tree.exitReason())
	case r.fault != "":
		return explainFault(r.fault, r.hasNoDevice, r.tree.hello, p.identity)
	default:
		return cause
	}
}

// errOverdue is returned when a run was killed for its time and did not end.
var errOverdue = errors.New("the job is still running after SIGKILL")

// run is the state of one run.
type run struct {
	task    proto.Task
	command *runner.Command
	id      string
	journal string
	steps   stepFiles
	sandbox *sandboxedRun // nil for none
	warm    *warmRunner   // nil for a fresh run
	tree    *tree
	timing  Timing
	sampler *sampler
	seen    observed
	// began is the start time of the run's process in clock ticks since boot,
	// 0 when it could not be read; since is when we heard of it.
	began uint64
	since time.Time
	// queued is nil for a fresh run.
	queued *queuedTime
	fault  string
	// hasNoDevice says that the fault is that torch finds no GPU.
	hasNoDevice bool
	// ended says that done or failed came, dirty that a process was started.
	ended bool
	dirty bool
}

func (r *run) request() runner.Request {
	c := r.task.Cell
	c.Workload = c.Workload.WithJobVersion("") // it is no parameter of the job's own
	request := runner.Request{
		Op: runner.OpRun, ID: r.id, Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params},
		SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: c.Env,
		QuotaKind: string(c.QuotaKind), QuotaBytes: int64(r.task.Quota), Record: r.task.Watched(), Command: r.command,
		Journal: r.journal, Steps: string(r.steps),
	}
	switch {
	case r.warm != nil && r.command != nil:
		request.Command = r.forkCommand()
	case r.warm != nil:
	case r.sandbox != nil:
		request.Launcher = r.sandbox.launcher
	default:
		request.NewInterpreter = len(runner.ReadAtImport(c.Env)) > 0
	}
	return request
}

// ask hands the request over, which may be more than a pipe holds. A runner that
// takes nothing hangs.
func (r *run) ask() error {
	r.tree.requests.SetWriteDeadline(time.Now().Add(r.timing.Start)) //nolint:errcheck // pipes have deadlines
	err := runner.WriteRequest(r.tree.requests, r.request())
	r.tree.requests.SetWriteDeadline(time.Time{}) //nolint:errcheck // as above
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the runner took no request within %v: it may hang in the driver; look at dmesg and nvidia-smi", r.timing.Start)
	case err != nil:
		return io.EOF // nobody reads: the runner is gone
	}
	return nil
}

// drive asks for the run and takes its events until its process has ended.
func (r *run) drive(ctx context.Context) error {
	if err := r.ask(); err != nil {
		return err
	}
	timeout := time.After(r.timing.Start)
	for {
		event, err := r.tree.next(ctx, timeout)
		switch {
		case errors.Is(err, errTimeout) && r.seen.Evidence.TimedOut:
			return errOverdue
		case errors.Is(err, errTimeout) && !r.dirty:
			return fmt.Errorf("the runner started no process within %v: it may hang in the driver; look at dmesg and nvidia-smi", r.timing.Start)
		case errors.Is(err, errTimeout):
			if owed := r.queued.takeOwed(); owed > 0 {
				timeout = time.After(owed)
				continue
			}
			r.seen.Evidence.TimedOut = true
			runner.WriteRequest(r.tree.requests, runner.Request{Op: runner.OpKill, ID: r.id}) //nolint:errcheck // the next timeout tells
			timeout = time.After(r.timing.Kill)
			continue
		case err != nil:
			return err
		}
		if event.Run() != r.id && event.Run() != "" {
			return violation(fmt.Errorf("event for run %q during run %q", event.Run(), r.id))
		}
		over, err := r.take(event)
		if over || err != nil {
			return err
		}
		if _, ok := event.(*runner.Started); ok {
			timeout = time.After(time.Duration(r.task.TimeoutSeconds) * time.Second)
		}
	}
}

// take takes one event; over when it is the run's last.
func (r *run) take(event runner.Event) (over bool, err error) {
	evidence := &r.seen.Evidence
	switch e := event.(type) {
	case *runner.Started:
		r.dirty, r.since = true, time.Now()
		if p, err := readProcess(e.PID); err == nil {
			r.began = p.started
		}
		if r.warm != nil {
			r.queued = &queuedTime{read: func() time.Duration { return readQueuedTime(e.PID) }}
		}
		r.sampler.start(e.PID)
	case *runner.Phase:
		evidence.Phase = e.Phase
		r.seen.takeMeters(e.Meters)
		if e.Phase == runner.PhaseCompare {
			r.sampler.stop()
		}
	case *runner.Trace:
		return false, r.takeTrace(e)
	case *runner.Pools:
		return false, markPools(r.seen.Events, e)
	case *runner.Done:
		r.ended, evidence.Phase = true, "done"
		evidence.OutputFinite, evidence.Settings, evidence.Dtypes = e.OutputFinite, e.Settings, e.Dtypes
		evidence.Seconds, evidence.TraceTruncated, evidence.Message = e.Seconds, e.TraceTruncated, e.Compared
		r.seen.takeMeters(e.Meters)
		r.sampler.stop()
	case *runner.Failed:
		r.ended, r.seen.BadCell = true, e.BadCell
		evidence.Exception, evidence.Message, evidence.Traceback = e.Exception, e.Message, e.Traceback
		evidence.Settings, evidence.Seconds = e.Settings, e.Seconds
		evidence.Phase = cmp.Or(e.Phase, evidence.Phase)
		r.seen.takeMeters(e.Meters)
		r.sampler.stop()
	case *runner.Fault:
		r.fault = e.Message
		r.hasNoDevice = e.NoDevice
		if e.ID == "" {
			return true, errors.New(e.Message)
		}
	case *runner.Exited:
		return true, r.exit(e)
	case *runner.Hello:
		return true, violation(errors.New("it sent its startup message twice"))
	}
	return false, nil
}

func (r *run) exit(e *runner.Exited) error {
	r.sampler.stop()
	if r.fault != "" {
		return errors.New(r.fault)
	}
	evidence := &r.seen.Evidence
	r.seen.processorTime = time.Duration(e.ProcessorSeconds * float64(time.Second))
	evidence.ExitCode = e.Code
	evidence.Signal = signalName(e.Signal)
	if !r.ended && r.dirty && !r.tree.hello.Simulated {
		evidence.Seconds = time.Since(r.since).Seconds() // a crash occupies the card too
	}
	return nil
}

func (r *run) takeTrace(e *runner.Trace) error {
	if len(r.seen.Events)+len(e.Actions) > trace.MaxEvents { // more could not be kept, and must not fill the agent's memory
		return violation(fmt.Errorf("a trace of more than %d events", trace.MaxEvents))
	}
	if free := cap(r.seen.Events) - len(r.seen.Events); free < len(e.Actions) { // append would grow by a quarter, and copy five times as much
		r.seen.Events = slices.Grow(r.seen.Events, max(len(e.Actions), len(r.seen.Events)))
	}
	for i := range len(e.Actions) { // ParseEvent has checked the letters
		action := allocator.Alloc + allocator.Action(strings.IndexByte(runner.ActionLetters, e.Actions[i]))
		r.seen.Events = append(r.seen.Events, allocator.Event{
			Action: action, Addr: e.Addr[i], Size: e.Size[i], Stream: e.Stream[i], TimeUS: e.TimeUS[i]})
	}
	return nil
}
