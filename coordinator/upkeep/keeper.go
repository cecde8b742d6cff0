// Package upkeep looks after the trace store for the leader. It removes the objects that nothing refers to
// (retention.go), has those that the store has lost recorded again (heal.go), and marks the store as this fleet's, so
// that no other fleet removes what it holds (storemarks.go).
//
// Retain, Watch and KeepMarked run while the node leads. Collect and Heal are for people. Start reading at
// Keeper.Collect.
package upkeep

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Registry says which objects are in use; see coordinator.Registry.
type Registry interface {
	Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	View() registry.View
	Changed(after uint64) <-chan struct{}
	Leadership() (leading bool, changed <-chan struct{})
}

// Queue lists the online agents; see queue.Queue for how it fails.
type Queue interface {
	Agents(ctx context.Context) ([]proto.AgentInfo, error)
}

// Store is what a Keeper needs of the trace store; see trace.Store for how
// each method fails.
type Store interface {
	Objects(ctx context.Context) iter.Seq2[trace.StoredObject, error]
	Remove(ctx context.Context, o trace.StoredObject) error
	DeleteTrace(ctx context.Context, digest proto.Digest) error
	Prepare(ctx context.Context) (madeFolder string, err error)
	Fleets(ctx context.Context) ([]string, error)
	Mark(ctx context.Context, fleet string) error
	Unmark(ctx context.Context, fleet string) error
}

// Config says how often a Keeper works.
type Config struct {
	// AuditEvery is the interval of the leader's audits. The store is looked at after several of them.
	AuditEvery time.Duration
	Retention  Retention
}

// Deps are what a Keeper works with; all but Store and Metrics are required.
type Deps struct {
	Registry Registry
	Queue    Queue
	// Store is nil if the trace store cannot be listed. Nothing is removed or marked then.
	Store Store
	// Request commits a command that a person has asked for, and fails if the registry refuses it.
	Request func(ctx context.Context, cmd registry.Command) (registry.Reply, error)
	// ReportsTaken returns when the leader last saw that no result was waiting, or zero if it has not in this term.
	ReportsTaken func() time.Time
	Log          *slog.Logger
	Metrics      prometheus.Registerer
	Now          func() time.Time
}

// Keeper lasts as long as its coordinator. It is safe for concurrent use.
type Keeper struct {
	Deps
	cfg         Config
	metrics     *metrics
	restores    restoreClock
	missing     atomic.Int64             // see MissingTraces
	otherFleets atomic.Pointer[[]string] // see OtherFleets
}

// New returns a Keeper and starts nothing. It fails if its metrics are registered already.
func New(cfg Config, deps Deps) (k *Keeper, err error) {
	cfg.Retention.Every = cmp.Or(cfg.Retention.Every, 6*time.Hour)
	k = &Keeper{Deps: deps, cfg: cfg}
	k.metrics, err = newMetrics(deps.Metrics)
	return k, err
}

// pause waits for d, or until ctx ends or wake is closed.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
}
