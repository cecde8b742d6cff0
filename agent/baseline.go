package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// BaselineMeter measures what a process finds on the card before its first tensor.
type BaselineMeter interface {
	// Baseline ends in bounded time. It returns probe.ErrCardInUse beside another job, and the cause under a
	// cancelled context.
	Baseline(ctx context.Context) (proto.Baseline, error)
}

const (
	// baselineLifetime, less up to baselineJitter, is the time between two measurements. The jitter spreads out
	// agents that started together.
	baselineLifetime = 25 * time.Hour
	baselineJitter   = 2 * time.Hour
	// contextNoise is how much the contexts of two runs on one card may differ.
	contextNoise = 16 * proto.MiB
)

// baselineState says when to measure the baseline. The zero value means now.
type baselineState struct {
	due time.Time
	// oddContext is the last context of a run that caused a measurement. Some settings always give another context
	// than the baseline's, and their runs need not cause one each.
	oddContext proto.Bytes
	// waitLogged says that the log has named who delays this measurement.
	waitLogged bool
}

// refreshBaseline measures and announces the baseline if that is due and the agent may use the card.
func (a *Agent) refreshBaseline(ctx context.Context) {
	mayUseCard := !a.suspect && !a.orders.isGPUBusy() && a.self.now().State != proto.AgentDraining
	if a.deps.Baseline == nil || !mayUseCard || time.Now().Before(a.baseline.due) {
		return
	}
	var found proto.Baseline
	var err error
	ended := a.useGPU(ctx, proto.Task{}, func(ctx context.Context) { found, err = a.deps.Baseline.Baseline(ctx) })
	switch {
	case ended != nil: // it stays due
	case errors.Is(err, probe.ErrCardInUse):
		if !a.baseline.waitLogged {
			a.log.Warn("cannot measure the CUDA context until the GPU is free", "error", err)
		}
		a.baseline.waitLogged = true
	case err != nil:
		a.log.Warn("cannot measure the CUDA context, trying again later", "error", err)
		a.baseline.due = time.Now().Add(a.cfg.LongestPause)
	default:
		a.log.Info("measured the CUDA context", "context", found.Context.InMiB(), "usable", found.Usable.InMiB())
		a.baseline.due = time.Now().Add(baselineLifetime - rand.N(baselineJitter)) //nolint:gosec // jitter is no secret
		a.baseline.waitLogged = false
		a.self.change(func(i *proto.AgentInfo) { i.Baseline = found })
	}
}

// addBaseline puts the baseline into the meters of a run. If the run shows that the baseline is out of date, it is
// measured again first.
func (a *Agent) addBaseline(ctx context.Context, cell proto.Cell, m *proto.Meters) {
	before := a.self.now()
	if m.Context != nil && before.Baseline.Context > 0 && len(cell.ProgramEnv()) == 0 {
		differs := func(other proto.Bytes) bool { return max(*m.Context-other, other-*m.Context) > contextNoise }
		if differs(before.Baseline.Context) && differs(a.baseline.oddContext) {
			a.baseline = baselineState{oddContext: *m.Context}
			a.refreshBaseline(ctx)
		}
	}
	baseline := a.self.now().Baseline
	m.BaselineContext = baseline.Context
	// A run that torch did not report on has only NVML's total, which is larger.
	if baseline.Usable > 0 && (m.DeviceTotal == nil || *m.DeviceTotal == before.Card.Total) {
		m.DeviceTotal = &baseline.Usable
	}
}
