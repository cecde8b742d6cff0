// Package measure runs a user's PyTorch job on this machine's GPU: it records the job,
// says what it needs, and verifies that by runs under a cap. Package recording decides
// what a recording proves, and the agent's rule decides what a pass is. It prints nothing.
//
// Start reading at Record, then Measurement.Certify.
package measure

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
)

// Job is a user's command line.
type Job struct {
	Command []string
	// Env is added to this process's environment.
	Env []string
	// Unset names the variables of this process that the job does not inherit.
	Unset          []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Limit is the time after which the job is stopped; 0 is none.
	Limit time.Duration
	// Progress, if set, is told of each run whose output is hidden, and of a slow analysis.
	Progress func(string)
	// DryRun, if set, runs the job without a GPU.
	DryRun *DryRun

	sandbox *sandbox.Sandbox
	test    *virtualgpu.Test
	// sharedFolder is for what a dry run and its test runs tell each other.
	sharedFolder string
	// wasInterrupted, if set, reports whether a signal came while a further run was being prepared.
	wasInterrupted func() bool
}

// Exit is how a job's command ended.
type Exit struct {
	// Code is the exit code as a shell has it: 128 plus the number after a signal.
	Code    int     `json:"exit_code"`
	Seconds float64 `json:"seconds"`
	// TimedOut: its Limit was reached. Interrupted: by Ctrl-C or another signal.
	TimedOut    bool `json:"timed_out,omitempty"`
	Interrupted bool `json:"interrupted,omitempty"`

	hostMemory int64 // the most bytes that one of its processes took
}

const (
	// snapshotTime is how long a job may take to write its snapshots: millions of
	// events take half a minute.
	snapshotTime = 2 * time.Minute
	// endTime is how long it may take to end after that.
	endTime = 30 * time.Second
)

// Name returns what people call the job: its script, its module, or else its program.
func (j Job) Name() string {
	for i, word := range j.Command[1:] {
		switch {
		case strings.HasSuffix(word, ".py"):
			return filepath.Base(word)
		case word == "-m" && i+2 < len(j.Command) && !strings.HasPrefix(j.Command[i+2], "torch.distributed"):
			return j.Command[i+2]
		}
	}
	return filepath.Base(j.Command[0])
}

func (j Job) findProgram() (string, error) {
	path, err := exec.LookPath(j.Command[0])
	if err != nil && strings.Contains(j.Command[0], "=") {
		return "", exitcode.Usagef("%s is a variable, not a program: write env before it", j.Command[0])
	}
	if err != nil {
		return "", exitcode.Usagef("there is no program %s to run: %w", j.Command[0], errors.Unwrap(err))
	}
	return path, nil
}

// environ returns the job's environment, each name once.
func (j Job) environ() []string {
	inherited := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(j.Unset, name)
	})
	return (&exec.Cmd{Env: append(inherited, j.Env...)}).Environ()
}

func (j Job) reportProgress(text string) {
	if j.Progress != nil && text != "" {
		j.Progress(text)
	}
}

// reportAfter reports progress after a delay, unless stop is called before or the text turns out empty.
func (j Job) reportAfter(delay time.Duration, text func() string) (stop func()) {
	done := make(chan struct{})
	timer := time.AfterFunc(delay, func() { j.reportProgress(text()); close(done) })
	return func() {
		if !timer.Stop() {
			<-done
		}
	}
}

// execute starts the job, forwards signals and waits for its end. reports is the folder
// in which its processes report.
func (j Job) execute(env []string, reports string) (Exit, error) {
	cmd := exec.Command(j.Command[0], j.Command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, j.Stdin, j.Stdout, j.Stderr
	if j.sandbox != nil {
		j.sandbox.Apply(cmd)
	}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	if j.wasInterrupted != nil && j.wasInterrupted() { // the signal came too early to be forwarded
		return Exit{}, errInterrupted
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return Exit{}, exitcode.Usagef("start %s: %w", j.Command[0], err)
	}
	gone := make(chan struct{})
	var waited error
	go func() { // ends with the program
		waited = cmd.Wait()
		close(gone)
	}()
	var up <-chan time.Time
	if j.Limit > 0 {
		up = time.After(j.Limit)
	}
	var end Exit
	for {
		select {
		case <-gone:
			end.Seconds = time.Since(began).Seconds()
			var failed *exec.ExitError
			if waited != nil && !errors.As(waited, &failed) {
				return end, fmt.Errorf("run %s: %w", j.Command[0], waited)
			}
			child.AwaitReports(reports, snapshotTime, recorder.Writing) // workers may outlive it
			end.Code = exitCode(cmd.ProcessState)
			if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
				end.hostMemory = usage.Maxrss << 10
			}
			return end, nil
		case s := <-signals:
			end.Interrupted = true
			if s != syscall.SIGINT || !inForeground() {
				cmd.Process.Signal(s) //nolint:errcheck // it may have ended
			}
		case <-up:
			end.TimedOut = true
			// First the snapshots: a signal may end a process that has no handler of ours.
			child.AwaitReports(reports, snapshotTime, recorder.Recording, recorder.Writing)
			child.EndTree(cmd.Process.Pid, endTime, gone)
		}
	}
}

// inForeground reports whether Ctrl-C reaches the program without us: the terminal sends it
// to all that run in its foreground.
func inForeground() bool {
	terminal, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	defer terminal.Close()
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

func exitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
