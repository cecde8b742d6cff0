package predict

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// tried is a run that was made before.
type tried struct {
	sim.Trial
	digest proto.Digest
}

// memory keeps what does not depend on the seed: runs, replays and programs of
// cells that do what they did under another seed. It is the trace store as well.
type memory struct {
	runs        map[string]tried
	events      map[proto.Digest][]allocator.Event
	programs    map[proto.Digest][]byte
	predictions map[string]replayResult
	builds      map[string]registry.SetProgram
	truths      map[string]sim.Truth
}

func newMemory() *memory {
	return &memory{runs: map[string]tried{}, events: map[proto.Digest][]allocator.Event{}, programs: map[proto.Digest][]byte{},
		predictions: map[string]replayResult{}, builds: map[string]registry.SetProgram{},
		truths: map[string]sim.Truth{}}
}

func (m *memory) GetTrace(_ context.Context, digest proto.Digest) ([]allocator.Event, trace.Meta, error) {
	events, ok := m.events[digest]
	if !ok {
		return nil, trace.Meta{}, trace.ErrNotFound
	}
	return events, trace.Meta{}, nil
}

func (m *memory) PutProgram(_ context.Context, text []byte) (proto.Digest, error) {
	digest := trace.DigestOf(text)
	m.programs[digest] = text
	return digest, nil
}

func (m *memory) GetProgram(_ context.Context, digest proto.Digest) ([]byte, error) {
	text, ok := m.programs[digest]
	if !ok {
		return nil, trace.ErrNotFound
	}
	return text, nil
}

// simFleet is one sweep: the real plan, replays and
// programs on a registry of one node, and simulated runs, one after another.
type simFleet struct {
	t       *testing.T
	memory  *memory
	card    sim.Config
	replica *coordinatortest.Replica
	planner plan.Planner
	predict *Predictor
	index   quota.Index
	try     func(sim.Config, runner.Request) (sim.Trial, error)
	// torch, if set, is the version that the runs report.
	torch string
	// hasGuesses says that the model of the job gives some sizes an allowance, which their check runs lack.
	hasGuesses bool
}

func (f *simFleet) apply(cmd registry.Command) registry.Reply {
	f.t.Helper()
	cmd.Version = registry.CommandVersion
	reply, err := f.replica.Propose(f.t.Context(), cmd)
	if err != nil {
		f.t.Fatal(err)
	}
	if reply.Refused != "" {
		f.t.Fatalf("the registry refused: %s", reply.Refused)
	}
	return reply
}

func (f *simFleet) settled() bool {
	for _, rec := range f.replica.View().Records.All() {
		if rec.Settled == nil {
			return false
		}
	}
	return true
}

// round does all that the plan wants: replays and programs first, then the runs.
func (f *simFleet) round() {
	f.t.Helper()
	a := f.planner.Next(f.replica.View())
	if a.Empty() {
		f.t.Fatal("nothing to do, and cells have not settled")
	}
	issued := f.issueAndSettle(a)
	for _, r := range a.Predict {
		f.replay(r)
	}
	for _, b := range a.Build {
		f.build(b)
	}
	for _, task := range issued {
		f.run(task)
	}
}

// issueAndSettle applies the actions that only the registry carries out, and returns the tasks to run.
func (f *simFleet) issueAndSettle(a plan.Actions) (issued []proto.Task) {
	f.t.Helper()
	if len(a.Issue) > 0 {
		issued = f.apply(registry.Command{Issue: &registry.Issue{Seen: f.replica.Index, Requests: a.Issue}}).Issued
	}
	for _, s := range a.Settle {
		f.apply(registry.Command{Settle: &s})
	}
	return issued
}

func textOf(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func (f *simFleet) replay(r plan.Replay) {
	f.t.Helper()
	key := textOf(f.t, r)
	a, known := f.memory.predictions[key]
	if !known {
		var err error
		if a, err = f.predict.predict(f.t.Context(), r); err != nil {
			f.t.Fatal(err)
		}
		f.memory.predictions[key] = a
	}
	if a.doubt != nil {
		f.apply(registry.Command{SetProgram: a.doubt})
	}
	p := a.Prediction
	p.Trace, p.Program = r.Trace.Digest, r.Program
	f.apply(registry.Command{SetPrediction: &registry.SetPrediction{Key: r.Key, Prediction: p}})
}

func (f *simFleet) build(b plan.Build) {
	f.t.Helper()
	key := textOf(f.t, b)
	set, known := f.memory.builds[key]
	if !known {
		set = registry.SetProgram{Family: b.Family}
		for _, in := range b.Inputs {
			set.Inputs = append(set.Inputs, in.Trace.Digest)
		}
		var err error
		if set, err = f.predict.program(f.t.Context(), b, set); err != nil {
			f.t.Fatal(err)
		}
		f.memory.builds[key] = set
	}
	if also := set; b.Also.Family != "" {
		also.Family = b.Also
		f.apply(registry.Command{SetProgram: &also})
	}
	f.apply(registry.Command{SetProgram: &set})
}

func (f *simFleet) run(task proto.Task) {
	f.t.Helper()
	c := task.Cell
	d := f.card.Deviations.Of(c)
	req := runner.Request{Op: runner.OpRun, ID: fmt.Sprintf("%s.%d.1", task.ID, task.Attempt),
		Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params}, SeqLen: c.SeqLen, Batch: c.Batch,
		ChunkSize: c.ChunkSize, Env: c.Env, QuotaKind: string(c.QuotaKind), QuotaBytes: int64(task.Quota), Record: task.Watched()}
	key := fmt.Sprint(task.CellID, d, task.Quota, req.Record)
	if d.Kind == sim.DeviateOrder {
		key += fmt.Sprint(f.card.Deviations.Seed, req.ID)
	}
	run, known := f.memory.runs[key]
	if !known {
		trial, err := f.try(f.card, req)
		if err != nil {
			f.t.Fatal(err)
		}
		run = tried{Trial: trial, digest: trace.DigestOf([]byte(key))}
	}
	r := proto.Result{Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin, Kind: task.Kind,
		Quota: task.Quota, Agent: "a1", Card: proto.Card{UUID: "SIM-1", Total: sim.Total}, Outcome: proto.OutcomePass,
		Stack:    proto.Stack{GPU: c.GPU, Driver: c.Driver, CUDA: sim.CUDA, Torch: cmp.Or(f.torch, sim.Torch)},
		Evidence: proto.Evidence{Seconds: run.Seconds, Meters: metersOf(run.Meters)}}
	if !run.Passed {
		r.Outcome = proto.OutcomeOOMQuota
	}
	if task.Keeps(r.Outcome, r.Evidence.Meters) {
		r.Evidence.Trace = &proto.TraceRef{Digest: run.digest, Size: 1, Events: int64(len(run.Events))}
		if run.Events != nil {
			f.memory.events[run.digest] = run.Events
		}
	}
	run.Events = nil
	f.memory.runs[key] = run
	f.apply(registry.Command{TakeResult: &registry.TakeResult{Result: r}})
}

func metersOf(m runner.Meters) proto.Meters {
	b := func(v *int64) *proto.Bytes {
		if v == nil {
			return nil
		}
		n := proto.Bytes(*v)
		return &n
	}
	return proto.Meters{PeakAllocated: b(m.PeakAllocated), PeakReserved: b(m.PeakReserved), ProcessPeak: b(m.ProcessPeak), Context: b(m.Context),
		DeviceTotal: b(m.DeviceTotal), NumAllocRetries: m.NumAllocRetries, NumOOMs: m.NumOOMs}
}
