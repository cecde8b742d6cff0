package predict

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/turns"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// bytesPerEvent is about what it takes to decode, compile and replay an event, garbage included: 2 GiB for the
	// largest recording that there may be.
	bytesPerEvent = 256
	// bytesPerJob is what the smallest job takes.
	bytesPerJob = 16 << 20
)

// turn lets one job compute when it is its sweep's turn, and adds up the time that it does.
type turn struct {
	scheduler *turns.Scheduler // nil never waits
	sweep     proto.MatrixID
	bytes     int64
	cost      *cost
	spent     atomic.Int64 // a time.Duration
}

func (t *Term) newTurn(sweep proto.MatrixID, events int64, c *cost) *turn {
	next := &turn{sweep: sweep, bytes: bytesPerJob + events*bytesPerEvent, cost: c}
	// A simulator runs one job at a time and may suspend it, so a job that waited for another would wait for ever.
	if t.replays.spawn == nil {
		next.scheduler = t.turns
	}
	return next
}

// wait blocks until the job may compute, or ctx ends. A fit calls it for each replay, from several goroutines.
func (t *turn) wait(ctx context.Context) (done func()) {
	if t.scheduler == nil {
		return func() {}
	}
	release, err := t.scheduler.Wait(ctx, t.sweep, t.bytes)
	if err != nil {
		return func() {}
	}
	began := time.Now()
	t.cost.running.Store(&began, nil)
	return func() {
		took := int64(time.Since(began))
		release()
		t.cost.running.Delete(&began)
		t.spent.Add(took)
		t.cost.unfinished.Add(took)
	}
}

// run does all of the job's work in one turn.
func (t *turn) run(ctx context.Context, work func() error) error {
	done := t.wait(ctx)
	defer done()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return work()
}

// finish counts the job as done. It is for the goroutine of the Term.
func (t *turn) finish() {
	spent := time.Duration(t.spent.Load())
	t.cost.unfinished.Add(-int64(spent))
	t.cost.jobs++
	t.cost.total += spent
	t.cost.longest = max(t.cost.longest, spent)
}

type turnKey struct{}

// withTurn returns the context of a fit whose replays take turns.
func withTurn(ctx context.Context, t *turn) context.Context {
	return context.WithValue(ctx, turnKey{}, t)
}

// turnsOf returns what a fit calls before each replay; nil for a fit outside a Term.
func turnsOf(ctx context.Context) func() (done func()) {
	t, ok := ctx.Value(turnKey{}).(*turn)
	if !ok {
		return nil
	}
	return func() func() { return t.wait(ctx) }
}
