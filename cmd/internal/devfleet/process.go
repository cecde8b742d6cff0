package devfleet

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
)

// How long a child may make no progress before it is ready, how long it may take to end
// when asked to, and how long the supervisor waits before it starts one again.
const (
	startPatience = 4 * time.Minute // longer than an agent waits for its runner, since its own error says more
	stopTimeout   = 15 * time.Second
	firstPause    = 100 * time.Millisecond
	longestPause  = 3 * time.Second
)

// spec says how to start a child. args is asked at every start, with the address
// that the first start announced (empty then), so that it can be kept.
type spec struct {
	name string
	args func(address string) []string
	env  []string
	// loadsTorch is set for an agent on a real or virtual GPU.
	loadsTorch bool
}

// process is one supervised child.
type process struct {
	spec   spec
	binary string
	logs   string
	// patience is how long it may make no progress before it is ready.
	patience time.Duration
	ready    chan struct{} // closed at the first readiness
	// starting is a lock that each start takes. A test holds it to keep the child down.
	starting chan struct{}

	// mu guards the fields below.
	mu      sync.Mutex
	cmd     *exec.Cmd
	address string
	starts  int
	ended   chan struct{} // closed when cmd was reaped; nil before the first start
}

// run starts the child, starts it again whenever it dies, and ends it when ctx
// ends. It fails when the child dies before it was ever ready: then its log
// says why, and starting it again would not help.
func (p *process) run(ctx context.Context) error {
	ends := backoff.Backoff{First: firstPause, Longest: longestPause}
	for {
		began := time.Now()
		err := p.once(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if p.currentAddress() == "" {
			return p.explainFailedStart(err)
		}
		if time.Since(began) > longestPause {
			ends.Reset()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(ends.Next()):
		}
	}
}

// once runs the child from start to end. Its stdin is a lifeline: it reaches
// its end when this process dies, however that happens.
func (p *process) once(ctx context.Context) error {
	log, err := os.OpenFile(p.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("open its log: %w", err)
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, p.binary, p.spec.args(p.currentAddress())...)
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, stopTimeout
	cmd.Env = append(os.Environ(), p.spec.env...)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a Ctrl-C is for the parent
	lifeline, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("create its stdin pipe: %w", err)
	}
	defer lifeline.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("create its stdout pipe: %w", err)
	}
	gone, err := p.start(ctx, cmd)
	if err != nil {
		out.Close()
		return err
	}
	defer close(gone)
	finishWatch := p.watchStart(cmd.Process)
	p.listen(out) // ends with the child, which holds the other end
	err = cmd.Wait()
	return cmp.Or(finishWatch(), err, errors.New("it exited unexpectedly"))
}

// start starts the child unless it is kept down; gone is to be closed when it
// was reaped.
func (p *process) start(ctx context.Context, cmd *exec.Cmd) (gone chan struct{}, err error) {
	select {
	case p.starting <- struct{}{}:
		defer func() { <-p.starting }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start it: %w", err)
	}
	p.cmd, p.ended, p.starts = cmd, make(chan struct{}), p.starts+1
	return p.ended, nil
}

// listen takes the child's first line as its address; whatever else it prints
// is drained.
func (p *process) listen(out io.Reader) {
	r := bufio.NewReader(out)
	if line, err := r.ReadString('\n'); err == nil {
		p.mu.Lock()
		first := p.address == ""
		p.address = strings.TrimSpace(line)
		p.mu.Unlock()
		if first {
			close(p.ready)
		}
	}
	io.Copy(io.Discard, r)
}

func (p *process) currentAddress() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.address
}

func (p *process) logFile() string { return filepath.Join(p.logs, p.spec.name+".log") }

// explainFailedStart returns the error that the child printed last. If it died without one, the end of its log is
// quoted instead.
func (p *process) explainFailedStart(exit error) error {
	const mostLines = 5
	text, _ := os.ReadFile(p.logFile()) // without a log there is only the exit status to tell
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	own, hasOwn := strings.CutPrefix(lines[len(lines)-1], "fleetctl: ")
	if hasOwn {
		return fmt.Errorf("%s did not start: %s", p.spec.name, own)
	}
	last := strings.Join(lines[max(0, len(lines)-mostLines):], "\n  ")
	return fmt.Errorf("%s did not start: %w%s", p.spec.name, exit, strings.TrimRight("\n  "+last, "\n "))
}

// supervise runs a process until the fleet ends. Should it fail for good, the whole fleet ends
// with its error. The process outlives ctx, so that all can be ended in order.
func (f *Fleet) supervise(ctx context.Context, s spec) *process {
	p := &process{spec: s, binary: f.cfg.Binary, logs: f.Logs(), patience: f.patience,
		ready: make(chan struct{}), starting: make(chan struct{}, 1)}
	own, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() {
		if err := p.run(own); err != nil {
			f.fail(startError{err})
		}
	})
	f.procs[s.name], f.stops = p, append(f.stops, func() { cancel(); running.Wait() })
	return p
}

// startError is the cause with which a fleet ends when a process cannot be started.
type startError struct{ error }
