package predict

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// workload is a simulated run under a quota; 0 is the recording.
type workload func(quota int64) sim.Trial

// settle takes one cell through the real plan, registry and predictor.
func (w workload) settle(t *testing.T) *registry.Record {
	f := &simFleet{t: t, memory: newMemory(), replica: coordinatortest.NewReplica(),
		try: func(_ sim.Config, r runner.Request) (sim.Trial, error) { return w(r.QuotaBytes), nil }}
	f.predict = newBench(t).with(f.replica, f.memory)
	cell := proto.Cell{Workload: proto.Workload{Name: "own:run"}, GPU: sim.GPU, Driver: sim.Driver, SeqLen: 64, Batch: 4, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "one", Name: "one", Origin: proto.OriginSimulated, Cells: []proto.Cell{cell},
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
	for !f.settled() {
		f.round()
	}
	return f.replica.View().Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()})
}

func snapshotOf(t *testing.T, name string) []allocator.Event {
	rec, err := trace.Open("../../storage/trace/snapshot/testdata/"+name+".pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	return rec.Events
}

// replayed asks for the same under every quota.
func replayed(t *testing.T, events []allocator.Event, layout allocator.Layout) workload {
	p, err := allocator.Compile(events)
	if err != nil {
		t.Fatal(err)
	}
	return func(quota int64) (run sim.Trial) {
		r := p.Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: quota}, Layout: layout,
			Observe: func(e allocator.Event) { run.Events = append(run.Events, e) }})
		run.Passed, run.Meters = !r.OOM, runner.Meters{PeakAllocated: &r.PeakAllocated, PeakReserved: &r.PeakReserved}
		return run
	}
}

// recordedAs has another workload make the recording.
func (w workload) recordedAs(recording workload) workload {
	return func(quota int64) sim.Trial {
		if quota == 0 {
			return recording(0)
		}
		return w(quota)
	}
}

// convolving tries smaller plans where a workspace is refused, and keeps the one that ran.
func convolving(events []allocator.Event, smaller func(size int64) []int64) workload {
	return func(quota int64) (run sim.Trial) {
		a := allocator.New(allocator.Settings{}, allocator.Limit{Cap: quota}, 0)
		blocks, kept := map[uint64]int32{}, map[int64]int{}
		run.Passed = true
		for i := 0; i < len(events) && run.Passed; i++ {
			switch e := events[i]; {
			case e.Action == allocator.FreeRequested && blocks[e.Addr] != 0:
				a.Free(blocks[e.Addr])
				run.Events = append(run.Events, e, events[i+1])
			case e.Action == allocator.Alloc:
				plans, k := []int64{e.Size}, 0
				if e.Size > 1<<20 && events[i+1].Addr == e.Addr {
					plans, k = append(plans, smaller(e.Size)...), kept[e.Size]
				}
				for _, size := range plans[k:] {
					if blocks[e.Addr], run.Passed = a.Malloc(size, 0); run.Passed {
						if size > 0 {
							run.Events = append(run.Events, allocator.Event{Action: allocator.Alloc, Addr: e.Addr, Size: size})
						}
						break
					}
					run.Events = append(run.Events, allocator.Event{Action: allocator.OOM, Size: (size + 511) &^ 511})
					kept[e.Size]++
				}
			}
		}
		s := a.Stats()
		run.Meters = runner.Meters{PeakAllocated: &s.AllocatedPeak, NumOOMs: new(int64(s.OOMs))}
		return run
	}
}

// with puts more events before the n-th allocation.
func with(events []allocator.Event, n int, more script) []allocator.Event {
	at := slices.IndexFunc(events, func(e allocator.Event) bool {
		if e.Action == allocator.Alloc {
			n--
		}
		return n < 0
	})
	return slices.Concat(events[:at], more, events[at:])
}

func describeProbes(rec *registry.Record) (probes []string) {
	for _, r := range rec.Runs {
		if r.Kind == proto.TaskProbe {
			probes = append(probes, fmt.Sprint(r.Quota, " ", r.Outcome))
		}
	}
	return probes
}

// TestFewProbes counts the probes of cells whose recording does not say it all. The
// recordings are an H200's; every run under a quota is simulated.
func TestFewProbes(t *testing.T) {
	const driver = allocator.LayoutDriver
	unet, gpt := snapshotOf(t, "diffusion-64"), snapshotOf(t, "gpt2-256")
	// With ascending addresses the U-Net has the peak of 148 MiB and the prediction of 132 that
	// a fleet saw on the card. Its seven real probes ended at 112 MiB.
	diffusion := func(smaller func(int64) []int64) workload {
		return convolving(unet, smaller).recordedAs(replayed(t, unet, allocator.LayoutAscending))
	}
	var tuning script
	for i := range int64(100) {
		tuning = tuning.alloc(1, 1+i%7).free(1, 1+i%7)
	}
	cached := replayed(t, with(gpt, 160, script{}.alloc(2, 46)), driver)
	// These have other tensors in their test runs, which might be noise. All others are recorded once.
	recordings := map[string]int{"kernels tuned in the recording only": 12, "tuning that leaves a block behind": 12}
	for _, c := range []struct {
		name   string
		run    workload
		probes int
		state  proto.CellState
		onCard proto.Bytes
	}{
		{"a CUDA graph", replayed(t, snapshotOf(t, "graphed-128"), driver), 2, proto.CellCertified, 0},
		{"plans without workspace", diffusion(func(int64) []int64 { return []int64{0} }), 3, proto.CellAdaptive, 112 * proto.MiB},
		{"many plans", diffusion(func(n int64) []int64 { return []int64{n, 2 * n, n - 4096, n / 2, 3000, 0} }), 4, proto.CellAdaptive, 0},
		{"plans that need half", diffusion(func(n int64) []int64 { return []int64{n / 2} }), 4, proto.CellAdaptive, 0},
		{"plans that need a quarter", diffusion(func(n int64) []int64 { return []int64{n / 2, n / 4} }), 4, proto.CellAdaptive, 0},
		{"kernels tuned in the recording only", cached.recordedAs(replayed(t, with(gpt, 160, tuning), driver)), 3, proto.CellCertified, 0},
		{"tuning that leaves a block behind", cached.recordedAs(replayed(t, with(gpt, 160, tuning.alloc(3, 13)), driver)), 4, proto.CellCertified, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			rec := c.run.settle(t)
			b := rec.Settled.Boundary.Boundary
			probes := describeProbes(rec)
			want := cmp.Or(recordings[c.name], 1)
			if got := len(rec.Runs) - len(probes); got != want {
				t.Errorf("%d recordings, want %d", got, want)
			}
			t.Logf("simulated: %s after %q", b, probes)
			if len(probes) > c.probes || rec.Settled.State != c.state || c.onCard != 0 && b != c.onCard {
				t.Errorf("%+v; want %s after %d probes at most", rec.Settled, c.state, c.probes)
			}
			for q := b - proto.DefaultStep; q < b+40*proto.MiB; q += proto.DefaultStep {
				if passed := c.run(int64(q)).Passed; passed != (q >= b) {
					t.Errorf("the run at %s: passed is %v", q, passed)
				}
			}
		})
	}
}
