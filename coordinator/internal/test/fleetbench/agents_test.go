//go:build long

package fleetbench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
)

const (
	gpu             = "NVIDIA H200"
	agentsPerDriver = 16
)

func drivers() []string { return []string{sim.Driver, sim.Driver + sim.SyntheticSuffix} }

// agents pull, report and ack through the real queue, and run nothing. Without a job they report what was expected.
type agents struct {
	store  *trace.Store
	play   job
	probes atomic.Int64
	// busy is how long the job's runs would have taken the GPUs, in nanoseconds.
	busy atomic.Int64
	stop func()

	mu sync.Mutex // guards passed
	// passed are the cells that have passed at their boundary.
	passed []proto.Cell
}

func startAgents(b *testing.B, url, traces string, play job) *agents {
	folder, err := dir.New(traces)
	must(b, err)
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	a := &agents{store: trace.NewStore(folder), play: play, stop: func() { cancel(); wg.Wait() }}
	for d, driver := range drivers() {
		q, err := natsq.Open(ctx, natsq.Config{URL: url, Name: "bench", Agent: true})
		must(b, err)
		b.Cleanup(func() { a.stop(); q.Close() })
		for i := range agentsPerDriver {
			id := fmt.Sprintf("bench-%d-%d", d, i)
			me := proto.AgentInfo{ID: proto.AgentID(id), Origin: proto.OriginSimulated, State: proto.AgentIdle, QuotaKinds: []proto.QuotaKind{proto.QuotaAllocator},
				Stack: proto.Stack{GPU: gpu, Driver: driver, CUDA: "13.0", Torch: "2.11.0+cu130"}, Card: proto.Card{UUID: "SIM-" + id, Total: 140 * proto.GiB}}
			must(b, q.Announce(ctx, me, time.Hour))
			wg.Go(func() {
				var err error
				for err == nil {
					err = a.work(ctx, q, me)
				}
				if ctx.Err() == nil {
					b.Errorf("agent %s: %v", id, err)
				}
			})
		}
	}
	return a
}

func (a *agents) work(ctx context.Context, q *natsq.Queue, me proto.AgentInfo) error {
	delivery, err := q.Next(ctx, me.Stack.Pool(me.Origin))
	if err != nil {
		return err
	}
	t, err := delivery.Task()
	if err != nil {
		return err
	}
	r := proto.Result{Task: t.ID, Protocol: t.Protocol, Fence: t.Fence, CellID: t.CellID, Origin: t.Origin, Kind: t.Kind, Quota: t.Quota,
		Agent: me.ID, Stack: me.Stack, Card: me.Card, Outcome: proto.OutcomePass, Why: "ended with finite output",
		Evidence: proto.Evidence{Seconds: 1, Meters: meters(t.Quota, t.Quota)}}
	switch {
	case a.play != nil:
		if err := a.run(ctx, t, &r); err != nil {
			return err
		}
	case t.Kind == proto.TaskRecord:
		if err := a.record(ctx, t.Cell, &r); err != nil {
			return err
		}
	case t.Expect == proto.ExpectFail:
		r.Outcome, r.Why, r.Evidence.Meters = proto.OutcomeOOMQuota, "refused by the quota", meters(t.ExpectPeak, t.Quota)
	default:
		a.mu.Lock()
		a.passed = append(a.passed, t.Cell)
		a.mu.Unlock()
	}
	if err := q.Report(ctx, r); err != nil {
		return err
	}
	if t.Kind == proto.TaskProbe {
		a.probes.Add(1)
	}
	return delivery.Ack(ctx)
}

func (a *agents) listPassed() []proto.Cell {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.passed)
}

// run plays the job under the task's quota, and stores the trace of a recording.
func (a *agents) run(ctx context.Context, t proto.Task, r *proto.Result) error {
	trial, err := a.play(t)
	if err != nil {
		return err
	}
	a.busy.Add(int64(trial.Seconds * float64(time.Second)))
	allocated := proto.Bytes(*trial.Meters.PeakAllocated)
	reserved := proto.Bytes(*trial.Meters.PeakReserved)
	r.Evidence = proto.Evidence{Seconds: trial.Seconds, Meters: meters(allocated, reserved)}
	if !trial.Passed {
		r.Outcome = proto.OutcomeOOMQuota
		r.Why = "refused by the quota"
	}
	if t.Kind != proto.TaskRecord {
		return nil
	}
	meta := trace.Meta{Cell: t.Cell, Stack: r.Stack, Origin: r.Origin, PeakAllocated: allocated, PeakReserved: reserved}
	meta.DeviceTotal = r.Card.Total // a recording may have filled the card
	ref, err := a.store.PutTrace(ctx, trial.Events, meta)
	r.Evidence.Trace = &ref
	return err
}

// record stores the simulator's trace of ESMFold, or that of one block.
func (a *agents) record(ctx context.Context, c proto.Cell, r *proto.Result) error {
	allocated := proto.Bytes(c.SeqLen) * 2 * proto.MiB
	events, reserved := coordinatortest.Block(int64(allocated)), allocated
	if c.Workload.Name == "esmfold" {
		trial, err := sim.Try(sim.Config{Driver: c.Driver}, runner.Request{Op: runner.OpRun, ID: string(r.Task), Record: true, SeqLen: c.SeqLen, Batch: c.Batch,
			Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params}, QuotaKind: string(c.QuotaKind)})
		if err != nil {
			return err
		}
		events, allocated, reserved = trial.Events, proto.Bytes(*trial.Meters.PeakAllocated), proto.Bytes(*trial.Meters.PeakReserved)
	}
	ref, err := a.store.PutTrace(ctx, events, trace.Meta{Cell: c, Stack: r.Stack, Origin: r.Origin, PeakAllocated: allocated, PeakReserved: reserved})
	r.Evidence.Trace, r.Evidence.Meters = &ref, meters(allocated, reserved)
	return err
}

// meters are made up around two peaks, so that a result is about as long as a real one.
func meters(allocated, reserved proto.Bytes) proto.Meters {
	process, weights, context := reserved+700*proto.MiB, 8*proto.MiB, 600*proto.MiB
	return proto.Meters{PeakAllocated: &allocated, PeakReserved: &reserved, ProcessPeak: &process, Context: &context,
		Weights: &weights, LoadedAllocated: &weights, LoadedReserved: &weights}
}
