package predict

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// TestApplyMayPanic: a panic of the machine is not caught. It says that the
// replica cannot be trusted any more.
func TestApplyMayPanic(t *testing.T) {
	for name, do := range map[string]func(f *bench, d *Predictor) error{
		"replay": func(f *bench, d *Predictor) error { return d.Replay(f.ctx, replayFor(64, nil)) },
		"build":  func(f *bench, d *Predictor) error { return d.Build(f.ctx, buildFrom(64, 66, 68, 72)) },
		"doubt": func(f *bench, d *Predictor) error {
			return d.raise(f.ctx, &registry.SetProgram{Family: family})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newBench(t)
			d := f.with(&broken{f.registry}, f.traces)
			defer func() {
				if p := fmt.Sprint(recover()); !strings.Contains(p, "cannot be trusted") {
					t.Errorf("recovered %v", p)
				}
			}()
			t.Errorf("returned %v", do(f, d))
		})
	}
}

// broken is a replica whose machine panics in the caller's goroutine.
type broken struct{ *coordinatortest.Replica }

func (*broken) Propose(context.Context, registry.Command) (registry.Reply, error) {
	panic("local state cannot be trusted")
}

// hostile is a trace store whose traces leave holes of one size, so that each
// that comes free has all of them to pass.
type hostile struct {
	Traces
	holes int
}

func (h *hostile) GetTrace(context.Context, proto.Digest) (events []allocator.Event, meta trace.Meta, err error) {
	for i := range 2 * h.holes {
		events = append(events, allocator.Event{Action: allocator.Alloc, Addr: 1<<40 + uint64(i)*512, Size: 512})
	}
	for i := 0; i < 2*h.holes; i += 2 {
		e := events[i]
		for _, e.Action = range []allocator.Action{allocator.FreeRequested, allocator.FreeCompleted} {
			events = append(events, e)
		}
	}
	return events, meta, nil
}

// TestHostileReplayEnds: what takes a replay minutes, or hours, ends where this
// coordinator leads no more, and says nothing then. The work of a replay has a
// bound too, which allocator's tests hold.
func TestHostileReplayEnds(t *testing.T) {
	f := newBench(t)
	d := f.with(f.registry, &hostile{f.traces, 40_000})
	for name, do := range map[string]func(ctx context.Context) error{
		"replay": func(ctx context.Context) error { return d.Replay(ctx, replayFor(64, nil)) },
		"build":  func(ctx context.Context) error { return d.Build(ctx, buildFrom(64, 66, 68, 72)) },
	} {
		t.Run(name, func(t *testing.T) {
			ctx := &endsLater{Context: f.ctx, looks: 3}
			before := f.registry.Index
			if err := do(ctx); err == nil || ctx.looks > 0 {
				t.Errorf("%v, %d looks left", err, ctx.looks)
			}
			if f.registry.Index != before {
				t.Error("something was committed")
			}
		})
	}
}

// endsLater is cancelled from the n-th look at it on.
type endsLater struct {
	context.Context
	looks int
}

func (c *endsLater) Err() error {
	if c.looks--; c.looks > 0 {
		return nil
	}
	return context.Canceled
}

// poisoned is a trace store with one trace that breaks an invariant of whoever
// reads it.
type poisoned struct {
	Traces
	digest proto.Digest
}

func (p *poisoned) GetTrace(ctx context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	if digest == p.digest {
		panic("block 7\nis freed twice")
	}
	return p.Traces.GetTrace(ctx, digest)
}

// TestPoisonedWork: a program and a fit that panic are given up with one line where
// they would have ended the process.
func TestPoisonedWork(t *testing.T) {
	t.Run("build", func(t *testing.T) {
		f := newBench(t)
		if err := f.with(f.registry, &poisoned{f.traces, traceRef(66).Digest}).Build(f.ctx, buildFrom(64, 66, 68, 72)); err != nil {
			t.Fatal(err)
		}
		p := f.registry.View().Programs[family]
		if p == nil || p.NeedMore || len(p.Inputs) != 4 || !strings.HasPrefix(p.Refused, "internal error: block 7 is freed twice; please report with trace 0") ||
			!strings.HasSuffix(p.Refused, "1 more") {
			t.Errorf("committed %+v", p)
		}
	})
	t.Run("fit", func(t *testing.T) {
		f := newBench(t)
		// A record without a recording is none that a plan names.
		if err := f.predictor().Fit(f.ctx, plan.Fit{Records: []*registry.Record{{}}}); err != nil {
			t.Errorf("%v, and the fit would be made again", err)
		}
		if f.registry.Index != 0 {
			t.Error("something was committed")
		}
	})
}
