package agent_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// baselineMeter is a scripted agent.BaselineMeter.
type baselineMeter struct {
	mu       sync.Mutex
	context  proto.Bytes
	err      error
	measured int
}

const usable = 139 * proto.GiB

func (m *baselineMeter) Baseline(context.Context) (proto.Baseline, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return proto.Baseline{}, m.err
	}
	m.measured++
	return proto.Baseline{Context: m.context, Usable: usable}, nil
}

func (m *baselineMeter) set(context proto.Bytes, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.context, m.err = context, err
}

func (f *fleet) startMeasuring(m *baselineMeter) *running {
	deps := f.deps()
	deps.Baseline = m
	a := f.start(deps)
	<-a.Ready()
	return a
}

func (f *fleet) wantBaseline(m *baselineMeter, context proto.Bytes, measured int) {
	f.Helper()
	f.wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	if got := f.says().Baseline.Context; got != context || m.measured != measured {
		f.Errorf("announces a context of %v after %d measurements, want %v after %d", got, m.measured, context, measured)
	}
}

func TestBaselineIsMeasuredAtTheStartAndOnceADay(t *testing.T) {
	inFleet(t, func(f *fleet) {
		m := &baselineMeter{context: 500 * proto.MiB}
		defer f.startMeasuring(m).stop()
		f.wantBaseline(m, 500*proto.MiB, 1)
		f.publish(f.task(1, proto.TaskProbe))
		if got := f.report().Evidence.Meters; got.BaselineContext != 500*proto.MiB || *got.DeviceTotal != usable {
			t.Errorf("the result has %+v", got)
		}
		m.set(600*proto.MiB, nil)
		f.pass(22 * time.Hour)
		f.wantBaseline(m, 500*proto.MiB, 1)
		f.pass(4 * time.Hour)
		f.wantBaseline(m, 600*proto.MiB, 2)
	})
}

func TestBaselineOfAnotherCardIsNotAnnounced(t *testing.T) {
	for _, obstacle := range []error{probe.ErrCardInUse, errors.New("the run crashed")} {
		inFleet(t, func(f *fleet) {
			m := &baselineMeter{context: 500 * proto.MiB}
			defer f.startMeasuring(m).stop()
			m.set(0, obstacle)
			f.card.set(func(c *card) { c.says.Card.Total -= proto.GiB })
			f.pass(2 * time.Minute)
			f.wantBaseline(m, 0, 1)
			m.set(600*proto.MiB, nil)
			f.pass(6 * time.Minute)
			f.wantBaseline(m, 600*proto.MiB, 2)
		})
	}
}

func TestWhoDelaysTheBaselineIsLoggedOnce(t *testing.T) {
	inFleet(t, func(f *fleet) {
		var log strings.Builder
		deps := f.deps()
		deps.Baseline, deps.Log = &baselineMeter{err: probe.ErrCardInUse}, slog.New(slog.NewTextHandler(&log, nil))
		a := f.start(deps)
		<-a.Ready()
		f.pass(10 * time.Minute)
		a.stop()
		if strings.Count(log.String(), probe.ErrCardInUse.Error()) != 1 {
			f.Errorf("the log is:\n%s", &log)
		}
	})
}

func TestRunWithAnotherContextRenewsTheBaseline(t *testing.T) {
	inFleet(t, func(f *fleet) {
		m := &baselineMeter{context: 500 * proto.MiB}
		defer f.startMeasuring(m).stop()
		for i, step := range []struct {
			card, run, want proto.Bytes // in MiB
			variable        string
			measured        int
		}{
			{card: 516, run: 516, want: 500, measured: 1},
			{card: 500, run: 1200, want: 500, measured: 1, variable: "CUDA_MODULE_LOADING"},
			{card: 517, run: 517, want: 517, measured: 2},
			{card: 517, run: 560, want: 517, measured: 3, variable: "PYTORCH_CUDA_ALLOC_CONF"},
			{card: 517, run: 560, want: 517, measured: 3, variable: "PYTORCH_CUDA_ALLOC_CONF"},
			{card: 400, run: 400, want: 400, measured: 4},
		} {
			m.set(step.card*proto.MiB, nil)
			f.card.set(func(c *card) {
				c.run = func(_ context.Context, task proto.Task) (probe.Observation, error) {
					seen := passed(task)
					seen.Evidence.Meters.Context = ptr(step.run * proto.MiB)
					return seen, nil
				}
			})
			task := f.task(i, proto.TaskProbe)
			if step.variable != "" {
				task.Cell.Env[step.variable] = "value"
				task.CellID = task.Cell.ID()
			}
			f.publish(task)
			if got := f.report().Evidence.Meters.BaselineContext; got != step.want*proto.MiB {
				t.Errorf("step %d: the result's baseline is %v", i, got)
			}
			f.wantBaseline(m, step.want*proto.MiB, step.measured)
		}
	})
}

func TestBaselineIsNotMeasuredInQuarantine(t *testing.T) {
	inFleet(t, func(f *fleet) {
		f.card.run, f.card.check = breaks, func(context.Context) error { return errors.New("broken") }
		m := &baselineMeter{context: 500 * proto.MiB}
		defer f.startMeasuring(m).stop()
		f.publish(f.task(1, proto.TaskProbe))
		f.report()
		f.pass(26 * time.Hour)
		f.wantBaseline(m, 500*proto.MiB, 1)
	})
}
