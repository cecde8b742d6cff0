package child

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// weightsMethod numbers the way in which the recorder counts a command's weights. Raise it with any change that can
// count more for the same job, or the fleet takes that for growth.
const weightsMethod = 1

// Command is a program that a task may name. The runner starts it in the place of a
// workload, with the ballast or MPS of its quota, and package recorder watches it.
type Command struct {
	Words proto.Command
	// Dir is the folder that it runs in.
	Dir string
}

// recordingFolder, in the work folder, holds the recorder, and its reports during a command's run.
const recordingFolder = "recording"

// runCommand runs the agent's own command of the task's name, if its text is the cell's.
func (p *Prober) runCommand(ctx context.Context, task proto.Task, plan *forking.Plan) (observed, error) {
	name := task.Cell.Workload.Name
	command, known := p.jobs.Commands[name]
	if text, _ := task.Cell.Workload.Command(); !known || command.Words.String() != text {
		var seen observed
		seen.Evidence = proto.Evidence{Exception: proto.ExceptionOtherCommand, Phase: "start",
			Message: fmt.Sprintf("this agent's command %s is missing or differs from the sweep's: "+
				"give all agents the same configuration, and run matrix submit --again", name)}
		return seen, nil
	}
	if why := refuseParams(task.Cell.Workload); why != "" {
		var seen observed
		seen.Evidence = proto.Evidence{Exception: "Unsupported", Phase: "start", Message: why}
		return seen, nil
	}
	if holdsFiles(p.keptPath(name)) {
		return p.refuseForKeptFiles(name), nil
	}
	run := func(words proto.Command) (observed, error) { return p.record(ctx, task, words, command.Dir, plan) }
	if task.Cell.Workload.NeedsScratch() {
		return p.runWithScratch(task.Cell, command.Words.For(task.Cell), run)
	}
	return run(command.Words.For(task.Cell))
}

// record runs a command line under the recorder.
func (p *Prober) record(
	ctx context.Context, task proto.Task, words proto.Command, dir string, plan *forking.Plan,
) (observed, error) {
	order, err := newOrder(filepath.Join(p.cfg.WorkDir, recordingFolder), task)
	if err != nil {
		return observed{}, fmt.Errorf("%w: make room in the agent's --work-dir", err)
	}
	defer os.RemoveAll(order.Answers) //nolint:errcheck // the next run tries again, and tells
	env := order.Environ(runnerEnv(p.cfg.Environ, p.cfg.Extra))
	seen, err := p.run(ctx, task, &runner.Command{Args: words, Dir: dir, Env: env}, plan)
	if err != nil || seen.Evidence.Exception != "" || seen.Evidence.TimedOut {
		return seen, err
	}
	if err := takeRecording(&seen, order); err != nil {
		seen.Evidence.Exception, seen.Evidence.Message = "NotRecorded", err.Error()
	}
	return seen, nil
}

// refuseParams says why a command must not run with a task's parameters, or "". The agent does not rely on the
// coordinator's check, since a command may hand the values to a shell.
func refuseParams(w proto.Workload) string {
	if err := w.CheckCommandParams(); err != nil {
		return err.Error()
	}
	return ""
}

// newOrder makes an empty folder for the reports of one run. The folder above it must stay, since a warm interpreter's
// sandbox has it mounted.
func newOrder(folder string, task proto.Task) (order recorder.Order, err error) {
	if order.Hook, err = InstallRecorder(filepath.Join(folder, "hook")); err != nil {
		return order, err
	}
	order.Answers = filepath.Join(filepath.Dir(order.Hook), "run")
	if err := os.RemoveAll(order.Answers); err != nil {
		return order, fmt.Errorf("remove the last recording: %w", err)
	}
	if err := os.Mkdir(order.Answers, 0o700); err != nil {
		return order, fmt.Errorf("make the folder for a recording: %w", err)
	}
	order.NoSnapshot = !task.Watched()
	order.Weights = task.Watched()
	order.Stacks = wantsSteps(task)
	order.Inputs = wantsSteps(task)
	if task.Cell.QuotaKind == proto.QuotaAllocator {
		order.Quota = int64(task.Quota)
	}
	return order, nil
}

// takeRecording adds what the recorder says to what was seen of a command's process.
// An exit code of 0 proves nothing without a whole report: the error says what is missing.
func takeRecording(seen *observed, order recorder.Order) error {
	reports, err := Reports(order.Answers)
	if err != nil {
		return err
	}
	e := &seen.Evidence
	well := e.ExitCode != nil && *e.ExitCode == 0
	lacking := slices.IndexFunc(reports, func(r recorder.Report) bool { return !r.State.Final() || r.Problem != "" || r.Quota != order.Quota })
	users := slices.DeleteFunc(slices.Clone(reports), func(r recorder.Report) bool { return len(r.Devices) == 0 })
	switch {
	case len(users) > 1:
		e.Exception, e.Message = "Unsupported", fmt.Sprintf("%d processes of the command hold GPU memory, but a sweep can measure only one: use fleetctl measure", len(users))
		return nil
	case !well && (lacking >= 0 || len(users) == 0):
		return nil // its stderr tells
	case lacking >= 0:
		return fmt.Errorf("process %d of the command left no recording: %s", reports[lacking].PID, cmp.Or(reports[lacking].Problem, "it was killed, or the command did not wait for it"))
	case len(users) == 0:
		return errors.New("the command ended without using GPU memory of PyTorch: fleetctl measure -- COMMAND on this machine says why")
	}
	r := users[0]
	takeReport(seen, r, well)
	hasSteps := order.Inputs && e.Phase == "done"
	if r.Snapshot == "" {
		if hasSteps {
			e.Steps, err = describeSteps(nil, r)
		}
		return err
	}
	recording, err := trace.Open(filepath.Join(order.Answers, r.Snapshot), r.Devices[0].Index)
	if err != nil {
		return err
	}
	seen.Events = recording.Events
	e.TraceTruncated = r.BeginningOnly || recording.Missing.Start || recording.Missing.Before > 0
	if e.Exception != "" {
		cutAtRefusal(&seen.Observation)
	}
	if hasSteps {
		e.Steps, err = describeSteps(recording, r)
	}
	return err
}

// cutAtRefusal drops the events after the first refusal of a run that caught an
// out-of-memory error or ended by one: the run counts as ended there.
func cutAtRefusal(seen *probe.Observation) {
	if refused := slices.IndexFunc(seen.Events, func(e allocator.Event) bool { return e.Action == allocator.OOM }); refused >= 0 {
		seen.Events = seen.Events[:refused+1]
	}
}

// takeReport takes meters and error from the one process that used the card; well is
// whether the command's exit code was 0.
func takeReport(seen *observed, r recorder.Report, well bool) {
	e, d := &seen.Evidence, r.Devices[0]
	seen.Libraries = proto.Stack{CUDA: r.CUDA, Torch: r.Torch, Python: r.Python}
	meters := runner.Meters{PeakAllocated: &d.PeakAllocated, PeakReserved: &d.PeakReserved, NumAllocRetries: &d.Retries, NumOOMs: &d.OOMs}
	if d.Total > 0 {
		meters.DeviceTotal = &d.Total // torch's, as for a built-in workload: NVML's total is larger
	}
	if d.Outside != nil {
		if peak := d.PeakReserved + *d.Outside; e.Meters.ProcessPeak == nil || peak > int64(*e.Meters.ProcessPeak) {
			meters.ProcessPeak = &peak
		}
		delete(e.Meters.Missing, "process_peak_bytes")
	}
	meters.OutsideFell = d.OutsideFell
	meters.FFTPlans = d.FFTPlans
	meters.FFTPlanLimit = d.FFTPlanLimit
	if well && Failure(r) == "" { // a run that stops early may not have loaded all its weights
		meters.Weights = d.Weights
	}
	seen.takeMeters(meters)
	if meters.Weights != nil {
		e.Meters.WeightsMethod = weightsMethod
	}
	e.Settings, e.Phase = r.Settings, "forward"
	if exception := Failure(r); exception != "" {
		e.Exception, e.Message, e.Traceback = exception, r.Message, e.StderrTail
	} else if well {
		e.Phase = "done"
	}
}

// Failure returns the exception that keeps a recorded process from being a pass,
// whatever the exit code of its command, or "" if there is none. An out-of-memory
// error that the script caught is proto.ExceptionCaughtOOM; a refusal that a library
// handled below Python is no failure.
func Failure(r recorder.Report) string {
	raised := slices.ContainsFunc(r.Devices, func(d recorder.Device) bool { return *cmp.Or(d.RaisedOOMs, &d.OOMs) > 0 })
	endedInTorchScript := strings.Contains(r.Message, "TorchScript interpreter") // it raises a plain RuntimeError
	if raised && r.Exception != "OutOfMemoryError" && !endedInTorchScript {
		return proto.ExceptionCaughtOOM
	}
	return r.Exception
}
