package plan

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCommandOverBatchesRecordsOnlyTheSmallOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t)
		w.burst = 30
		w.program = func(b Build) registry.SetProgram {
			if !b.Estimate || b.Inputs[len(b.Inputs)-1].Batch != 8 {
				t.Fatalf("build %+v", b)
			}
			return reaching(b)
		}
		cells := cellsOf([]int{512}, []int{2, 4, 6, 8, 16, 24, 32}, []int{0}, []string{""}, proto.QuotaAllocator)
		for i := range cells {
			cells[i].Workload = proto.Workload{Name: "train", Params: map[string]string{proto.ParamCommand: "python train.py {batch}"}}
			w.plant(cells[i])
		}
		w.submit("train", proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}, cells...)
		w.run()
		w.check()
		if n := w.recordings(); n != 4 || w.builds != 1 {
			t.Fatalf("%d recordings and %d builds, want 4 and 1", n, w.builds)
		}
	})
}
