package measure

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/exitcode"
)

// program is a command line of the user's that is run as it would be without us.
type program struct {
	command  []string
	env      []string
	in       io.Reader
	out, err io.Writer
	length   time.Duration // after which it is ended; 0 for never
	answers  string        // the folder of its reports
}

// programEnd is how it ended.
type programEnd struct {
	// Code is the exit code as a shell has it: 128 and the number after a signal.
	Code    int     `json:"exit_code"`
	Seconds float64 `json:"seconds"`
	// TimedOut: its time was up. Interrupted: by Ctrl-C or another signal of the user's.
	TimedOut    bool `json:"timed_out,omitempty"`
	Interrupted bool `json:"interrupted,omitempty"`
}

// snapshotTime is how long a program may take to write its snapshots when it is asked
// to end: millions of events take half a minute.
const snapshotTime = 2 * time.Minute

// endTime is how long it may take to end after that.
const endTime = 30 * time.Second

// run starts the program and waits for its end. Signals are handed on.
func (p program) run() (programEnd, error) {
	cmd := exec.Command(p.command[0], p.command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.env, p.in, p.out, p.err
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return programEnd{}, exitcode.Usagef("start %s: %w", p.command[0], err)
	}
	gone := make(chan struct{})
	var waited error
	go func() { // ends with the program
		waited = cmd.Wait()
		close(gone)
	}()
	var up <-chan time.Time
	if p.length > 0 {
		timer := time.NewTimer(p.length)
		defer timer.Stop()
		up = timer.C
	}
	var end programEnd
	for {
		select {
		case <-gone:
			end.Seconds = time.Since(began).Seconds()
			var failed *exec.ExitError
			if waited != nil && !errors.As(waited, &failed) {
				return end, fmt.Errorf("run %s: %w", p.command[0], waited)
			}
			child.AwaitReports(p.answers, snapshotTime, recorder.Writing) // workers may outlive it
			end.Code = exitCode(cmd.ProcessState)
			return end, nil
		case s := <-signals:
			end.Interrupted = true
			if s != syscall.SIGINT || !terminalTells() {
				cmd.Process.Signal(s) //nolint:errcheck // it may have ended
			}
		case <-up:
			end.TimedOut = true
			// First the snapshots: a signal may end a process that has no handler of ours.
			child.AwaitReports(p.answers, snapshotTime, recorder.Recording, recorder.Writing)
			child.EndTree(cmd.Process.Pid, endTime, gone)
		}
	}
}

// terminalTells is whether Ctrl-C reaches the program without us: the terminal sends it
// to all that run in its foreground.
func terminalTells() bool {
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
