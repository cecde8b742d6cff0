package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/silence"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// writeTestInterval is how often the check of an S3 service also writes. Writes cost more than
	// reads, and a versioned bucket keeps each one.
	writeTestInterval = time.Minute
	// slowAfter is how long one request may take in a store that is not slow. A check waits no longer for a try.
	slowAfter = 3 * time.Second
	// silentAfter is how long a request stays unanswered before the store counts as down. For a store that
	// has just been slow, it is twice as long as it took then, if that is more.
	silentAfter = 20 * time.Second
	// proofLasts is how long a write proves that the store works. It spans two looks of a leader.
	proofLasts = 3 * lookEvery
)

// errStoreSilent is the error of a store that does not answer at all.
var errStoreSilent = errors.New("no answer")

// testObjectStep matches the parts of an error that name the test object. The name is long, and new at each try.
var testObjectStep = regexp.MustCompile(`(get program|\w+) \S*[0-9a-f]{32}\S*: `)

// testedStore is the part of trace.Store that a try uses.
type testedStore interface {
	GetProgram(ctx context.Context, digest proto.Digest) ([]byte, error)
	Canary(ctx context.Context) error
}

// storeWatch tries the trace store, one try at a time. A try goes on after its caller has stopped waiting, so that
// later callers learn whether the store was slow or down. It is safe for concurrent use.
type storeWatch struct {
	store  testedStore
	config config.Traces
	// wanted takes the try that run is to make next.
	wanted chan *storeTry

	mu      sync.Mutex // guards the rest
	current *storeTry  // nil if none is under way
	last    storeState
}

// storeTry is one read, after which it may write and delete a test object.
type storeTry struct {
	hasRead atomic.Bool
	writes  bool
	began   time.Time
	meter   *silence.Meter // nil until it runs
	done    chan struct{}
}

// storeState is what the tries have shown.
type storeState struct {
	err error
	// slowest is the longest wait for one request.
	slowest time.Duration
	// wrote is when a try that writes has last passed.
	wrote time.Time
	// isSilent says that even a read gets no answer.
	isSilent bool
}

func newStoreWatch(store testedStore, cfg config.Traces) *storeWatch {
	return &storeWatch{store: store, config: cfg, wanted: make(chan *storeTry, 1)}
}

// run makes the tries that callers ask for, until ctx ends. It does not wait for the last one, which a dead network
// folder may block for ever.
func (w *storeWatch) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case try := <-w.wanted:
			go w.attempt(ctx, try)
		}
	}
}

func (w *storeWatch) attempt(ctx context.Context, try *storeTry) {
	defer close(try.done)
	ctx, meter := silence.Measure(ctx)
	w.mu.Lock()
	try.meter = meter
	w.mu.Unlock()

	_, err := w.store.GetProgram(ctx, trace.DigestOf(nil))
	if errors.Is(err, trace.ErrNotFound) {
		err = nil
	}
	try.hasRead.Store(err == nil)
	if err == nil && try.writes {
		err = w.store.Canary(ctx)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = nil
	w.last = storeState{err: err, slowest: meter.Longest(), wrote: w.last.wrote}
	w.last.isSilent = !try.hasRead.Load() && w.last.slowest > silentAfter
	if err == nil && try.writes {
		w.last.wrote = time.Now()
	}
}

// look starts a try unless one is under way, waits briefly for it, and returns what is known then. The try writes
// if the last write is older than writeAfter, or if the last try has failed or was slow.
func (w *storeWatch) look(ctx context.Context, writeAfter time.Duration) storeState {
	w.mu.Lock()
	if w.current == nil {
		wasWell := w.last.err == nil && w.last.slowest <= slowAfter
		writes := !wasWell || time.Since(w.last.wrote) > writeAfter
		w.current = &storeTry{writes: writes, began: time.Now(), done: make(chan struct{})}
		w.wanted <- w.current // it has room, since the previous try was taken
	}
	try := w.current
	w.mu.Unlock()
	select {
	case <-try.done:
	case <-ctx.Done():
	case <-time.After(time.Until(try.began.Add(slowAfter + slowAfter/10))):
	}
	return w.state()
}

func (w *storeWatch) state() storeState {
	w.mu.Lock()
	defer w.mu.Unlock()
	state := w.last
	if w.current == nil || w.current.meter == nil {
		return state
	}
	limit := silentAfter
	if state.err == nil {
		limit = max(limit, 2*state.slowest)
	}
	if w.current.meter.Current() > limit {
		err := fmt.Errorf("%w within %s", errStoreSilent, limit.Round(time.Second))
		return storeState{err: err, isSilent: !w.current.hasRead.Load()}
	}
	state.isSilent = state.isSilent && !w.current.hasRead.Load()
	state.slowest = max(state.slowest, w.current.meter.Longest())
	return state
}

// check is the health check of the store. It always writes to a folder, where that costs nothing.
func (w *storeWatch) check(ctx context.Context) health.Report {
	writeAfter := writeTestInterval
	if w.config.Dir != "" {
		writeAfter = 0
	}
	state := w.look(ctx, writeAfter)
	place := cmp.Or(w.config.Dir, w.config.URL)
	switch {
	case state.err != nil:
		chain := testObjectStep.ReplaceAllString(state.err.Error(), "")
		return health.Report{Findings: []health.Finding{health.StoreFailure(place, chain, failure.Of(state.err))}}
	case state.slowest > slowAfter:
		return health.Report{Findings: []health.Finding{health.SlowStore(place, state.slowest)}}
	}
	return health.Report{}
}
