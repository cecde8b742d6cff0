package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func cellOf(req runner.Request) proto.Cell {
	return proto.Cell{Workload: proto.Workload{Name: req.Workload.Name, Params: req.Workload.Params}, GPU: GPU, Driver: Driver,
		SeqLen: req.SeqLen, Batch: req.Batch, ChunkSize: req.ChunkSize, Env: req.Env,
		QuotaKind: proto.QuotaKind(req.QuotaKind), Step: proto.DefaultStep}
}

// asked are quotas worth a run, each with a number for its run: both sides of
// the first and the last edges of the first ways, and some between.
func asked(truth Truth) map[proto.Bytes]int {
	found := map[proto.Bytes]int{}
	add := func(q proto.Bytes) { found[q] = len(found) }
	r := rand.New(rand.NewPCG(1, 2))
	for _, f := range truth.ways[:min(2, len(truth.ways))] {
		var edges []proto.Bytes
		for i := 1; i < len(f.pass); i++ {
			if f.pass[i] != f.pass[i-1] {
				edges = append(edges, f.floor+proto.Bytes(i)*truth.step)
			}
		}
		for _, q := range slices.Concat(edges[:min(2, len(edges))], edges[max(0, len(edges)-2):]) {
			add(q)
			add(q - truth.step)
		}
		for range 4 {
			add(f.floor + proto.Bytes(r.IntN(len(f.pass)))*truth.step)
		}
		add(f.floor - truth.step)
		add(f.floor + proto.Bytes(len(f.pass)+100)*truth.step)
	}
	return found
}

// TestTruthBelowWhatWasAllocated: without a quota, five requests land in larger
// blocks that lie there. Under one, most of those were given back before.
func TestTruthBelowWhatWasAllocated(t *testing.T) {
	const mib = 1 << 20
	var events []allocator.Event
	addr := uint64(0)
	alloc := func(n int64) uint64 {
		addr += 1 << 40
		events = append(events, allocator.Event{Action: allocator.Alloc, Addr: addr, Size: n * mib})
		return addr
	}
	var first []uint64
	for range 5 {
		first = append(first, alloc(47))
	}
	for _, a := range first {
		events = append(events, allocator.Event{Action: allocator.FreeRequested, Addr: a, Size: 47 * mib},
			allocator.Event{Action: allocator.FreeCompleted, Addr: a, Size: 47 * mib})
	}
	alloc(160)
	for range 5 {
		alloc(30)
	}
	alloc(60)
	w := world{recording: recording{events: events}, environment: environment{settings: allocator.Settings{MaxSplit: 21 * mib}}}
	found, err := w.walk(runner.Request{QuotaKind: string(proto.QuotaAllocator)}, proto.DefaultStep)
	if err != nil {
		t.Fatal(err)
	}
	for quota, want := range map[proto.Bytes]bool{386: false, 388: true, 398: true, 400: false, 458: false, 460: true} {
		if got := found.passes(quota*proto.MiB, proto.DefaultStep); got != want {
			t.Errorf("at %d MiB passes: %v", quota, got)
		}
	}
}

func TestRunsOfOrderDrawEveryVariant(t *testing.T) {
	d := Deviations{Seed: 3, Share: 1, Kinds: []DeviationKind{DeviateOrder}}
	drawn := map[int]int{}
	for i := range 400 {
		drawn[d.variantOf(request(384, 1, 0), fmt.Sprintf("s-cell-%d.1", i))]++
	}
	if len(drawn) != orderVariants || slices.Max(slices.Collect(maps.Keys(drawn))) != orderVariants-1 {
		t.Errorf("drawn: %v", drawn)
	}
}

func TestTruthRefusesWhatIsNotSimulated(t *testing.T) {
	for name, change := range map[string]func(*runner.Request){
		"length":     func(r *runner.Request) { r.SeqLen = 9000 },
		"variable":   func(r *runner.Request) { r.Env = map[string]string{"SOME_VARIABLE": "1"} },
		"quota kind": func(r *runner.Request) { r.QuotaKind = "rumour" },
	} {
		req := request(384, 1, 0)
		change(&req)
		if truth, err := TruthOf(Config{}, cellOf(req)); err == nil {
			t.Errorf("%s: %v", name, truth.Boundary())
		}
	}
}
