package plan

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepCommand sweeps a user's command over batch sizes at one length, and returns the last build.
func sweepCommand(t *rapid.T, batches []int) (w *town, last Build) {
	w = newTown(t)
	w.burst = 30
	w.program = func(b Build) registry.SetProgram {
		if last = b; !b.Estimate || b.Also == (registry.FamilyKey{}) {
			t.Fatalf("build %+v", b)
		}
		return reaching(b)
	}
	cells := cellsOf([]int{64}, batches, []int{0}, []string{""}, proto.QuotaAllocator)
	for i := range cells {
		cells[i].Workload = proto.Workload{Name: "train", Params: map[string]string{proto.ParamCommand: "python train.py {batch}"}}
		w.plant(cells[i])
	}
	w.submit("train", proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}, cells...)
	w.run()
	w.check()
	return w, last
}

func TestCommandRecordsEverySizeForOneModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, last := sweepCommand(t, []int{1, 4, 8, 16, 32})
		if n := w.recordings(); n != 5 || w.builds != 1 || len(last.Inputs) != 5 {
			t.Fatalf("%d recordings and %d builds, the last from %d; want 5, 1 and 5", n, w.builds, len(last.Inputs))
		}
	})
}

func TestCommandOverManyBatchesRecordsFourThatSpanThem(t *testing.T) {
	var batches []int
	for i := range mostRecorded + 1 {
		batches = append(batches, 10+i)
	}
	rapid.MakeFuzz(func(t *rapid.T) {
		w, last := sweepCommand(t, batches)
		if n := w.recordings(); n != 4 || w.builds != 1 || last.Inputs[3].Batch != slices.Max(batches) {
			t.Fatalf("%d recordings and %d builds, want 4 and 1: %+v", n, w.builds, last)
		}
	})(t, make([]byte, 1<<16))
}
