// Package recovery owns what becomes of a panic in a piece of the leader's work:
// an error, a count, a line in the log, and an entry in Catcher.List. Without it the
// input that one piece stumbles over would end this coordinator, and then each that
// leads after it.
//
// It refuses to say what follows: whoever calls Do commits that the work is given
// up, or tries it again.
package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
)

// Work is a kind of the leader's work: the value of a label.
type Work string

// The kinds of work that are guarded.
const (
	Replay  Work = "replay"
	Build   Work = "build"
	Fit     Work = "fit"
	Compare Work = "compare"
	Rollout Work = "rollout"
	Plan    Work = "plan"
	Report  Work = "report"
)

// PanicError is a panic of one piece of work, which broke an invariant of ours.
type PanicError struct{ sentence string }

// Error is a sentence for people, with what to report.
func (e *PanicError) Error() string { return e.sentence }

// Reason is the sentence of a PanicError; empty for any other error, which may
// pass when the work is tried again.
func Reason(err error) string {
	if p, ok := errors.AsType[*PanicError](err); ok {
		return p.sentence
	}
	return ""
}

// maxMessage bounds what a panic may say of itself in the registry.
const maxMessage = 200

// Catcher catches panics. It is safe for concurrent use.
type Catcher struct {
	log    *slog.Logger
	panics *prometheus.CounterVec
	mu     sync.Mutex // guards logged and caught
	// logged are the places whose stack the log has: the same again, a plan's each
	// time that it is tried, needs no more than its line.
	logged map[[stackDepth]uintptr]bool
	caught []Panic
}

// stackDepth is how many calls tell one panic from another, maxLogged how many
// places are remembered: a program has only so many.
const (
	stackDepth = 32
	maxLogged  = 256
)

// New registers the count of panics; a nil registry takes none.
func New(log *slog.Logger, metrics prometheus.Registerer) (*Catcher, error) {
	c := &Catcher{log: log, panics: metric.Counters("job_panics_total", "Background tasks of the leader that panicked and were abandoned. Any is a bug: please report it.", "job",
		string(Replay), string(Build), string(Fit), string(Compare), string(Rollout), string(Plan), string(Report))}
	return c, metric.Register(metrics, c.panics)
}

// Do does one piece of work, and makes of its panic a PanicError.
//
// It must not be put around a proposal: where the machine's Apply panics, local
// state can no longer be trusted and the process has to end, loudly. (On raft
// Apply has a goroutine of its own, in simulators it has not.) So do computes,
// and whoever calls Do commits.
//
// about names what the work is from, for those who report the mistake; it is
// what the sentence ends with.
func (c *Catcher) Do(work Work, about string, do func() error) error {
	return c.DoFor(nil, work, about, do)
}

// DoFor is Do for work that only some sweeps depend on. listSweeps is called only after a panic, and may be nil.
func (c *Catcher) DoFor(listSweeps func() []proto.MatrixID, work Work, about string, do func() error) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		c.panics.WithLabelValues(string(work)).Inc()
		args := []any{"job", work, "about", about, "panic", fmt.Sprint(p)}
		if c.firstFromHere() {
			args = append(args, "stack", string(debug.Stack()))
		}
		c.log.Error("a background task of the leader panicked and was abandoned: please report this", args...)
		message := prose.Cut(strings.Join(strings.Fields(fmt.Sprint(p)), " "), maxMessage)
		err = &PanicError{fmt.Sprintf("internal error: %s; please report with %s", message, about)}
		caught := Panic{Work: work, Message: err.Error(), Last: time.Now()}
		if listSweeps != nil {
			caught.Sweeps = listSweeps()
		}
		c.remember(caught)
	}()
	return do()
}

// firstFromHere reports whether the panic that is being recovered from is the
// first from its place.
func (c *Catcher) firstFromHere() bool {
	var at [stackDepth]uintptr
	runtime.Callers(2, at[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logged == nil || len(c.logged) >= maxLogged {
		c.logged = make(map[[stackDepth]uintptr]bool)
	}
	first := !c.logged[at]
	c.logged[at] = true
	return first
}
