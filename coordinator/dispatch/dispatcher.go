// Package dispatch owns the tasks between the registry and the queue: it issues
// what the plan wants run, publishes it as far as each pool's window goes, and
// audits the queue, which is a cache of the registry. It tells agents to end runs
// that nobody wants any more. It refuses to decide what is run.
//
// Commit first, publish after: a task that was committed and not published (a
// crash in between, a full queue, a queue that lost its disk) is found by the audit.
//
// A Dispatcher lasts as long as its coordinator; a Term is one term of leadership.
// Start reading at Term.Issue, then Term.Audit.
package dispatch

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Registry is the record of all tasks; see coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
}

// Queue is the part of the work queue that a dispatcher uses; see queue.Queue for
// how each method fails.
type Queue interface {
	Publish(ctx context.Context, tasks []proto.Task) (n int, err error)
	Waiting(ctx context.Context) (map[proto.TaskID]bool, error)
	Remove(ctx context.Context, pool proto.Pool, ids []proto.TaskID) error
	ReportsPending(ctx context.Context) (int, error)
	Agents(ctx context.Context) ([]proto.AgentInfo, error)
	Tell(ctx context.Context, pool proto.Pool, c proto.Control) error
	// Probe finds out whether the queue takes anything, while nothing is published;
	// waiting is whether any task depends on it.
	Probe(ctx context.Context, waiting bool)
}

// Deps are what a Dispatcher works with; all but Metrics are required.
type Deps struct {
	Registry Registry
	Queue    Queue
	Log      *slog.Logger
	Metrics  prometheus.Registerer
	Now      func() time.Time
}

// Dispatcher knows what the last audit saw. It is safe for concurrent use.
type Dispatcher struct {
	Deps
	tasksPerPool int
	metrics      *metrics
	agents       atomic.Pointer[agents]
	// reportsTaken is when the leader last saw that no report waited.
	reportsTaken atomic.Pointer[time.Time]
}

// New returns a Dispatcher that keeps at most so many tasks of one pool in the
// queue, where few agents serve it. It fails where its metrics are registered
// already.
func New(tasksPerPool int, deps Deps) (d *Dispatcher, err error) {
	d = &Dispatcher{Deps: deps, tasksPerPool: tasksPerPool}
	d.agents.Store(&agents{})
	d.metrics, err = newMetrics(deps.Metrics, d.Online)
	return d, err
}

// ReportsTaken is when the leader last saw that every report was taken in; zero
// where it has not in this term.
func (d *Dispatcher) ReportsTaken() time.Time { return *cmp.Or(d.reportsTaken.Load(), &time.Time{}) }

// Term is the dispatch of one term of leadership. It belongs to the goroutine of
// the leader's loop; what it remembers only saves work.
type Term struct {
	*Dispatcher
	windows *windows
	// strangers is how many tasks of other registries the last audit saw.
	strangers int
	// listed says that the last audit could list the agents.
	listed bool
	// tookOver says that the open tasks of the previous leader have been published or held.
	tookOver bool
}

// Listed returns the agents that an audit saw last, and whether that was the newest audit.
func (t *Term) Listed() ([]proto.AgentInfo, bool) { return t.Online(), t.listed }

// Begin begins a term.
func (d *Dispatcher) Begin() *Term {
	d.reportsTaken.Store(nil)
	return &Term{Dispatcher: d, windows: newWindows(d.windowOf, d.depthOf)}
}

// End forgets the agents and what is held back: another leader looks after them.
func (t *Term) End() {
	t.agents.Store(&agents{})
	t.metrics.held.Set(0)
}
