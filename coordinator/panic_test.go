package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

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

// TestPoisonedReplay: a recording that replay panics over costs its own cell its
// prediction and nobody else anything, and a later leader does not replay it.
//
// Fault: a plan, replay, fit, program, comparison or report over which the leader panics. Then:
// that piece is given up with one line (internal error: ...; please report with trace ...), the
// stack is in the log once, and oomfleet_job_panics_total counts it; a cell goes on by probes, and
// no later leader replays the same; a plan that panics is tried again, every two minutes at last;
// only the log's own Apply ends the process.
func TestPoisonedReplay(t *testing.T) {
	f := newFleet(t)
	poison := proto.Digest(fmt.Sprintf("%064x", 64))
	var log bytes.Buffer
	start := func() (*Coordinator, func()) {
		c, err := New(f.cfg, Deps{Registry: f.registry, Queue: f.queue, Traces: &poisoned{f.traces, poison}, Metrics: f.metrics,
			Log: slog.New(slog.NewJSONHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		return c, f.background(c.Run)
	}
	c, stop := start()
	f.agents(1, f.honest)
	id := f.submit(c, "[64, 66]")
	f.settled(id)
	r := f.fitted(id)
	stop()
	for _, row := range r.Cells {
		want, reason := proto.CellCertified, ""
		if row.SeqLen == 64 {
			want, reason = proto.CellBisected, "internal error: block 7 is freed twice; please report with trace "+string(poison)
		}
		if row.State != want || row.Boundary.Boundary != truthOf(proto.Cell{SeqLen: row.SeqLen}) || !strings.Contains(row.Reason, reason) {
			t.Errorf("L%d settled as %s at %s: %q", row.SeqLen, row.State, row.Boundary.Boundary, row.Reason)
		}
	}
	f.counted(map[string]float64{`oomfleet_job_panics_total{job="replay"}`: 1, `oomfleet_job_panics_total{job="fit"}`: 0})
	if !strings.Contains(log.String(), "panic_test.go") || !strings.Contains(log.String(), `"job":"replay"`) {
		t.Errorf("the log has no stack: %s", log.String())
	}
	if actions := plan.Next(f.registry.View()); len(actions.Predict) != 0 {
		t.Errorf("the next leader replays %+v", actions.Predict)
	}
}

// TestPoisonedWork: each other piece of the leader's work gives up with one line
// where it would have ended the process.
func TestPoisonedWork(t *testing.T) {
	t.Run("report", func(t *testing.T) {
		f := newFleet(t)
		c, task := issueOne(t, f)
		acks := 0
		if err := c.take(f.ctx, &poisonedReport{&acks}); err != nil || acks != 1 {
			t.Errorf("%v, %d acks", err, acks)
		}
		r := &report{result: runOf(task, "agent-1")}
		if err := c.take(f.ctx, r); err != nil || r.acks != 1 {
			t.Errorf("the next report: %v, %d acks", err, r.acks)
		}
		f.counted(map[string]float64{`oomfleet_job_panics_total{job="report"}`: 1, "oomfleet_reports_dropped_total": 1, `oomfleet_results_total{outcome="pass"}`: 1})
	})
	t.Run("plan", func(t *testing.T) {
		f := newFleet(t)
		d := f.term()
		v := registry.View{Records: registry.Records{}.With(&registry.Record{Runs: []registry.Run{{Kind: proto.TaskRecord, Outcome: "unheard of"}}})}
		if err := d.carryOut(f.ctx, v); recovery.Reason(err) == "" || stepDown(err) {
			t.Errorf("got %v", err)
		}
	})
}

// TestPoisonedPlanBacksOff: a plan that panics is tried again less and less often, the
// rest of the round goes on meanwhile, and the log has its stack once.
func TestPoisonedPlanBacksOff(t *testing.T) {
	f := newFleet(t)
	f.cfg.Pause = longestPlanBackoff / 3
	var log bytes.Buffer
	c, err := New(f.cfg, Deps{Registry: f.registry, Queue: f.queue, Traces: f.traces, Metrics: f.metrics, Log: slog.New(slog.NewJSONHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1_000_000, 0)
	d := c.begin(nil)
	d.c.now = func() time.Time { return now }
	poisoned := registry.View{Records: registry.Records{}.With(&registry.Record{Runs: []registry.Run{{Kind: proto.TaskRecord, Outcome: "unheard of"}}})}
	for n, want := range []time.Duration{longestPlanBackoff / 3, 2 * (longestPlanBackoff / 3), longestPlanBackoff, longestPlanBackoff} {
		if err := d.carryOut(f.ctx, poisoned); recovery.Reason(err) == "" {
			t.Fatalf("time %d: %v", n+1, err)
		}
		if err := d.carryOut(f.ctx, poisoned); err != nil {
			t.Errorf("time %d: it was tried again at once: %v", n+1, err)
		}
		now = now.Add(want - 1)
		if err := d.carryOut(f.ctx, poisoned); err != nil {
			t.Errorf("time %d: it was tried again before %v: %v", n+1, want, err)
		}
		now = now.Add(1)
	}
	f.counted(map[string]float64{`oomfleet_job_panics_total{job="plan"}`: 4})
	if lines, with := strings.Count(log.String(), "panicked"), strings.Count(log.String(), `"stack"`); lines != 4 || with != 1 {
		t.Errorf("%d lines, %d with a stack: %s", lines, with, log.String())
	}
	if err := d.carryOut(f.ctx, f.registry.View()); err != nil || d.planBackoff.Failing() {
		t.Errorf("a plan that is well again: %v, %+v", err, d.planBackoff)
	}
}

type poisonedReport struct{ acks *int }

func (*poisonedReport) Result() (proto.Result, error) { panic("no such enum") }

func (r *poisonedReport) Ack(context.Context) error { *r.acks++; return nil }
