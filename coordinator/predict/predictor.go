// Package predict owns what recordings say of cells that were not run: it replays
// recordings, probes' traces and programs over all quotas, makes programs of
// recordings, holds one against the other, and fits coefficients. It answers what
// package plan asks for and commits the answer; it refuses to decide what is asked.
//
// A Predictor lasts as long as its coordinator, with the decoded programs. A Term
// is its work in one term of leadership, beside the leader's loop.
//
// Start reading at Term.Start, then Predictor.Replay, Build and Fit. What a sweep
// over quotas comes to is package replay's.
package predict

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/turns"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Registry takes the answers; see coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
}

// Traces reads recordings, and keeps the programs that are made from them; see
// trace.Store for how it fails.
type Traces interface {
	GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error)
	GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error)
	PutProgram(ctx context.Context, text []byte) (proto.Digest, error)
}

// Deps are what a Predictor works with; all but Metrics are required.
type Deps struct {
	Registry Registry
	Traces   Traces
	Panics   *recovery.Catcher
	Log      *slog.Logger
	Metrics  prometheus.Registerer
}

// Predictor answers what is asked of recordings. It is safe for concurrent use.
type Predictor struct {
	Deps
	programs *Programs
	// gridAnswers are the replays that formulas were checked with.
	gridAnswers *replay.Answers
	// corrected has the events of recent recordings that filled their card; see readUncapped.
	corrected *cache.Cache[proto.Digest, []allocator.Event]
	// index is kept from one fit to the next.
	index   *recommend.Index
	metrics *metrics
	workers int
	// turns is shared by all terms, since a job that cannot be interrupted may outlive its own.
	turns   *turns.Scheduler
	backlog atomic.Pointer[backlog]
}

// New returns a Predictor whose sweeps take turns on as many processors as there are
// workers. It fails where its metrics are registered already.
func New(workers int, deps Deps) (*Predictor, error) {
	pr := &Predictor{Deps: deps, programs: &Programs{}, gridAnswers: &replay.Answers{}, index: &recommend.Index{},
		metrics: newMetrics(), workers: workers, turns: turns.New(workers, turns.MemoryBudget())}
	pr.corrected = &cache.Cache[proto.Digest, []allocator.Event]{}
	pr.backlog.Store(&backlog{})
	m := pr.metrics
	return pr, metric.Register(deps.Metrics, m.replays, m.replaySeconds, m.builds, m.fits, pr.backlogGauge())
}

// BeginQuestion makes the sweeps leave a processor to a user's question, until done is called.
func (pr *Predictor) BeginQuestion() (done func()) { return pr.turns.BeginQuestion() }

// Programs are those that were read lately, for others who ask.
func (pr *Predictor) Programs() *Programs { return pr.programs }
