package measure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/proto"
)

// Outcome is the judgement of one run.
type Outcome string

// Only Passed is a pass: a job that caught the error may have left work undone.
const (
	Passed      Outcome = "passed"
	OutOfMemory Outcome = "out of memory"
	CaughtOOM   Outcome = "passed, after it caught an out-of-memory"
	Failed      Outcome = "failed otherwise"
)

// LackedMemory reports whether the run had an out-of-memory error, caught or not.
func (o Outcome) LackedMemory() bool { return o == OutOfMemory || o == CaughtOOM }

var errInterrupted = errors.New("interrupted")

// run is one finished run under the recorder.
type run struct {
	Exit
	folder  string // temporary, with reports and snapshots
	reports []recorder.Report
	output  string // the end of what it wrote, if that was hidden
	dryRunFindings
}

// watch runs the job under the recorder. The caller removes the run's folder, also after
// an error.
func (j Job) watch(ctx context.Context, order recorder.Order) (r run, err error) {
	if r.folder, err = os.MkdirTemp("", "fleetctl-measure-"); err != nil {
		return r, fmt.Errorf("make a folder for the recording: %w", err)
	}
	if order.Hook, err = child.InstallRecorder(filepath.Join(r.folder, "oomfleet-hook")); err != nil {
		return r, err
	}
	order.Answers = filepath.Dir(order.Hook)
	if j.Limit > 0 {
		order.UntilUnix = time.Now().Add(j.Limit + time.Second - 1).Unix()
	}
	if j.DryRun != nil {
		err = j.executeDry(ctx, order.Environ(j.environ()), &r)
	} else {
		r.Exit, err = j.execute(order.Environ(j.environ()), r.folder)
	}
	if err != nil {
		return r, err
	}
	r.reports, err = child.Reports(r.folder)
	return r, err
}

// watchAgain is watch with the job's output hidden and its input rewound. A job without
// a Limit gets the timeout, since ranks may wait for ever for one that is gone.
func (j Job) watchAgain(ctx context.Context, order recorder.Order, timeout time.Duration) (run, error) {
	if ctx.Err() != nil {
		return run{}, errInterrupted
	}
	log, err := os.CreateTemp("", "fleetctl-output-") // a pipe would be held open by workers that outlive the job
	if err != nil {
		return run{}, fmt.Errorf("make a file for the job's output: %w", err)
	}
	defer os.Remove(log.Name())
	defer log.Close()
	j.Stdin, j.Stdout, j.Stderr = rewind(j.Stdin), log, log
	j.wasInterrupted = func() bool { return ctx.Err() != nil }
	if j.Limit == 0 {
		j.Limit = timeout
	}
	r, err := j.watch(ctx, order)
	if r.output = readTail(log); r.Interrupted {
		return r, errInterrupted
	}
	return r, err
}

// rewind returns the input from its start if it is a file; nil for a pipe or a terminal.
func rewind(in io.Reader) io.Reader {
	if file, ok := in.(io.Seeker); ok {
		if _, err := file.Seek(0, io.SeekStart); err == nil {
			return in
		}
	}
	return nil
}

func readTail(log *os.File) string {
	tail := make([]byte, 64<<10)
	size, _ := log.Seek(0, io.SeekEnd) // without it, the start will do
	n, _ := log.ReadAt(tail, max(0, size-int64(len(tail))))
	return strings.TrimSpace(string(tail[:n]))
}

// judge returns a run's outcome and, unless it passed, the error that decided it.
func (j Job) judge(r run) (Outcome, string) {
	finished := r.Code == 0 && !r.TimedOut || r.TimedOut && j.Limit > 0
	caught, failure := false, ""
	for _, report := range r.reports {
		text := strings.TrimSuffix(report.Exception+": "+report.Message, ": ")
		switch exception := child.Failure(report); {
		case exception == "OutOfMemoryError" || exception != "" && r.isGPUOOM(text):
			return OutOfMemory, text
		case exception == proto.ExceptionCaughtOOM:
			caught, finished = true, finished && report.Exception == ""
		case exception != "" && failure == "":
			failure = text
		}
	}
	lost := slices.IndexFunc(r.reports, func(r recorder.Report) bool { return !r.State.Final() })
	switch {
	case caught && finished:
		return CaughtOOM, ""
	case caught || !finished && failure == "" && r.isGPUOOM(r.output):
		return OutOfMemory, ""
	case failure != "":
		return Failed, failure
	case !finished && r.TimedOut:
		return Failed, fmt.Sprintf("it had not ended after %.0f s", r.Seconds)
	case !finished && r.findLast(virtualgpu.Exception) != "":
		return Failed, r.findLast(virtualgpu.Exception)
	case !finished:
		return Failed, strings.TrimSuffix(fmt.Sprintf("exit code %d: %s", r.Code, r.output[strings.LastIndexByte(r.output, '\n')+1:]), ": ")
	case lost >= 0:
		return Failed, fmt.Sprintf("process %d was killed or crashed, or is still running", r.reports[lost].PID)
	}
	return Passed, ""
}

// isGPUOOM reports whether an error of the run means that the GPU's memory ran out. One that
// may mean so, like CUSOLVER_STATUS_NOT_INITIALIZED, counts only if a card was nearly full.
func (r run) isGPUOOM(text string) bool {
	reading := outcome.Read(text)
	switch reading.Kind {
	case outcome.KindNotOOM, outcome.KindHostOOM, outcome.KindHostOOMKill, outcome.KindEnvFault, outcome.KindBogus:
		return false
	}
	return !reading.IsUnclear() || slices.ContainsFunc(r.reports, func(report recorder.Report) bool {
		return slices.ContainsFunc(report.Devices, isNearlyFull)
	})
}

// libraryRoom is more than a CUDA library asks for outside PyTorch's allocator.
const libraryRoom = 2 * proto.GiB

func isNearlyFull(d recorder.Device) bool {
	free := d.Total - d.PeakReserved
	if d.Outside != nil {
		free -= *d.Outside
	}
	return proto.Bytes(free) < libraryRoom
}

// shorten returns the start of an error's text as one line.
func shorten(text string) string {
	return fmt.Sprintf("%.200s", strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' }), " "))
}

// Trial is one run under a cap.
type Trial struct {
	Quota   proto.Bytes `json:"quota_bytes"`
	Outcome Outcome     `json:"outcome"`
	Seconds float64     `json:"seconds"`
	// Said is the error of a run that Failed.
	Said string `json:"said,omitempty"`

	refused proto.Bytes // the request that ran out of memory, if the error names it
	outside proto.Bytes // the most that a process held outside the allocator
}

// Try runs a job with its output hidden and each process's allocator capped. A run that
// takes longer than a timeout other than 0 has Failed.
func Try(ctx context.Context, j Job, limit proto.Bytes, timeout time.Duration) (Trial, error) {
	return j.try(ctx, recorder.Order{Quota: int64(limit)}, timeout)
}

func (j Job) try(ctx context.Context, order recorder.Order, timeout time.Duration) (Trial, error) {
	t := Trial{Quota: proto.Bytes(order.Quota)}
	j.reportProgress(fmt.Sprintf("running the job under a cap of %s", t.Quota))
	order.NoSnapshot = true
	r, err := j.watchAgain(ctx, order, timeout)
	defer os.RemoveAll(r.folder)
	if err != nil {
		return t, err
	}
	result, text := j.judge(r)
	t.Outcome, t.Seconds = result, r.Seconds
	if tried := outcome.Read(text).Tried; tried != nil {
		t.refused = *tried
	}
	for _, report := range r.reports {
		for _, d := range report.Devices {
			if d.Outside != nil && !d.ByDifference {
				t.outside = max(t.outside, proto.Bytes(*d.Outside))
			}
		}
	}
	switch {
	case result == Failed:
		t.Said = shorten(text)
	case result == Passed && countDevices(r.reports) == 0:
		t.Outcome, t.Said = Failed, "it used no GPU memory this time"
	case slices.ContainsFunc(r.reports, func(r recorder.Report) bool { return r.Quota != order.Quota || r.Problem != "" }):
		t.Outcome, t.Said = Failed, "the cap could not be set"
	}
	return t, nil
}

// String says what happened under which cap.
func (t Trial) String() string {
	switch t.Outcome {
	case Passed:
		return fmt.Sprintf("passed under %s", t.Quota)
	case OutOfMemory:
		return fmt.Sprintf("ran out of memory under %s", t.Quota)
	case CaughtOOM:
		return fmt.Sprintf("caught an out-of-memory error under %s", t.Quota)
	}
	return fmt.Sprintf("failed under %s (%s)", t.Quota, t.Said)
}
