//go:build long

package plan

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestAnyTown: whatever programs say and runs do, every cell settles, on edges
// that were seen, and nobody records twice for nothing.
func TestAnyTown(t *testing.T) {
	lessons := 0
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t)
		w.burst = 5
		pick := func(name string, of []int) []int {
			return rapid.SliceOfNDistinct(rapid.SampledFrom(of), 1, len(of), rapid.ID[int]).Draw(t, name)
		}
		sweeps := rapid.IntRange(1, 2).Draw(t, "sweeps")
		planted := make(map[registry.Key]bool)
		for i := range sweeps {
			lengths := pick("lengths", []int{64, 96, 128, 192, 256, 320, 512, 2048})
			batches := pick("batches", []int{1, 2, 3})
			envs := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"", "exp", "gc", "async"}), 1, 3, rapid.ID[string]).Draw(t, "envs")
			kinds := rapid.SampledFrom([][]proto.QuotaKind{{proto.QuotaAllocator}, {proto.QuotaDevice}, {proto.QuotaAllocator, proto.QuotaDevice}}).Draw(t, "kinds")
			cells := cellsOf(lengths, batches, []int{64}, envs, kinds...)
			for _, c := range cells {
				key := registry.Key{Origin: w.key.Origin, Cell: c.ID()}
				if !planted[key] {
					planted[key] = true
					w.plant(c)
					w.deviate(key)
				}
			}
			search := proto.Search{
				Strategy: rapid.SampledFrom([]proto.Strategy{proto.StrategyPredict, proto.StrategyPredict, proto.StrategyBisect}).Draw(t, "strategy"),
				Certify:  rapid.SampledFrom([]proto.Certify{proto.CertifyEdges, proto.CertifyAll, proto.CertifySample, proto.CertifyNone}).Draw(t, "certify"),
			}
			if search.Certify == proto.CertifySample {
				search.SamplePercent = 50
			}
			w.program = w.drawProgram()
			w.traces = rapid.Bool().Draw(t, "traces")
			w.noise = w.noise || rapid.IntRange(0, 3).Draw(t, "noise") == 0
			w.submit(proto.MatrixID(fmt.Sprint("s", i)), search, cells...)
			for range rapid.IntRange(0, 30).Draw(t, "steps before the next") {
				w.step()
			}
		}
		w.run()
		w.check()
		if n := w.recordings(); !w.noise && n > len(w.real) {
			t.Fatalf("%d recordings of %d cells", n, len(w.real))
		}
		w.rest()
		lessons += w.lessons
	})
	if lessons == 0 {
		t.Error("no town had a lesson")
	}
}

// TestSixtyCells: two chunk sizes, ten lengths and three settings cost four
// recordings for each chunk size and two probes a cell, when nothing deviates.
func TestSixtyCells(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t)
		w.burst = 30
		cells := cellsOf([]int{128, 192, 256, 320, 384, 448, 512, 640, 768, 896}, []int{1}, []int{0, 64}, []string{"", "exp", "gc"}, proto.QuotaAllocator)
		for _, c := range cells {
			w.plant(c)
		}
		w.submit("sixty", proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}, cells...)
		w.run()
		w.check()
		probes := 0
		for _, rec := range w.machine.View().Records.All() {
			if rec.Settled.State != proto.CellCertified {
				t.Fatalf("%s settled %+v", nameOf(rec.Cell), rec.Settled)
			}
			for _, r := range rec.Runs {
				if r.Kind == proto.TaskProbe {
					probes++
				}
				if r.Kind == proto.TaskRecord && len(rec.Cell.Env) > 0 {
					t.Errorf("%s was recorded in place of default settings", nameOf(rec.Cell))
				}
			}
		}
		if n := w.recordings(); n != 8 || probes != 120 || w.builds != 2 {
			t.Fatalf("%d recordings, %d probes, %d builds; want 8, 120 and 2", n, probes, w.builds)
		}
	})
}
