package predict

import (
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/envelope"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var formulaCells = flag.Int("formula-cells", 10, "how many random cells of each group are compared with its cap formula")

func capAt(items []proto.Coefficients, seqLen, batch int) (proto.Bytes, bool) {
	for _, c := range items {
		if c.Target == proto.TargetCap && c.Domain.Contains(seqLen, batch) {
			return c.Bytes(seqLen, batch), true
		}
	}
	return 0, false
}

// One recording serves both environments, and no cell is probed: the second group has no run at all.
func TestEveryEnvironmentGetsFormulas(t *testing.T) {
	m := newMemory()
	f := &simFleet{t: t, memory: m, try: sim.Try, replica: coordinatortest.NewReplica()}
	f.predict = newBench(t).with(f.replica, m)
	workload := proto.Workload{Name: workloads.ESMFold, Params: workloads.Defaults(workloads.ESMFold)}
	var cells []proto.Cell
	for _, env := range []map[string]string{{}, {"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}} {
		for _, seqLen := range []int{128, 256, 384} {
			cells = append(cells, proto.Cell{Workload: workload, GPU: sim.GPU, Driver: sim.Driver, SeqLen: seqLen, Batch: 1, Env: env,
				QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep})
		}
	}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Name: "s", Origin: proto.OriginSimulated, Cells: cells,
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone}}})
	for !f.settled() {
		f.round()
	}
	var groups plan.Groups
	if missing := groups.Missing(f.replica.View()); len(missing) != 2 || missing[1].Reason != proto.MissingFitting {
		t.Errorf("before the fits: %+v", missing)
	}
	for _, job := range f.planner.Next(f.replica.View()).Fit {
		if err := f.predict.Fit(t.Context(), job); err != nil {
			t.Fatal(err)
		}
	}
	view := f.replica.View()
	report, _ := view.Report("s")
	if missing := groups.Missing(view); len(missing) > 0 || len(report.Coefficients) != 10 || !f.planner.Next(view).Empty() {
		t.Fatalf("%d formulas, and missing are %+v", len(report.Coefficients), missing)
	}
	builtin, _ := workloads.Open(workload.Name, nil)
	truth := memoryModel{builtin.Digest(), builtin.Family(), func(proto.Cell) bool { return true }}
	random := rand.New(rand.NewPCG(32, 1))
	for _, set := range view.Coefficients {
		cell, least, most := cells[0], 1.0, 0.0
		cell.Env = set.Models[0].Group.Env
		for range *formulaCells {
			seqLen := 128 + random.IntN(257)
			limit, _ := capAt(set.Models, seqLen, 1)
			excess := float64(limit)/float64(f.predict.replayCell(t.Context(), truth, cell, seqLen, 1)) - 1
			least, most = min(least, excess), max(most, excess)
		}
		if t.Logf("%v: %.2f to %.2f %% above", cell.Env, 100*least, 100*most); least < 0 || most > 0.04 || set.Models[0].Group.Torch != sim.Torch {
			t.Errorf("the cap of %+v is wrong", set.Models[0].Group)
		}
	}
}

// Each cell of a real sweep is left out in turn, and predicted from the others if it lies in their domain.
func TestCapCoversRealCellsLeftOut(t *testing.T) {
	text, err := os.ReadFile("../../docs/measured/h200-esmfold/esmfold-24.json")
	var report proto.Report
	if err != nil || json.Unmarshal(text, &report) != nil {
		t.Fatal("cannot read the sweep: ", err)
	}
	pr := newBench(t).predictor()
	for chunk, limit := range map[int]float64{0: 0.04, 64: 0.10} {
		var swept []envelope.Cell
		for _, c := range report.Cells {
			if c.ChunkSize == chunk && len(c.Env) == 0 && c.Batch == 1 {
				swept = append(swept, envelope.Cell{SeqLen: c.SeqLen, Batch: 1, Boundary: c.Boundary.Boundary})
			}
		}
		slices.SortFunc(swept, func(a, b envelope.Cell) int { return a.SeqLen - b.SeqLen })
		cell := proto.Cell{Workload: report.Cells[0].Workload, ChunkSize: chunk, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
		models, err := pr.findModels(t.Context(), proto.OriginMeasured, cell)
		if err != nil || len(models) != 1 || !pr.agrees(t.Context(), models[0], cell, swept) {
			t.Fatalf("the built-in model is not used: %v", err)
		}
		if other := []envelope.Cell{{SeqLen: swept[0].SeqLen, Batch: 1, Boundary: swept[0].Boundary + 200*proto.MiB}}; pr.agrees(t.Context(), models[0], cell, other) {
			t.Error("a model that is 200 MiB too low is used")
		}
		for i := 1; i < len(swept)-1; i++ {
			g := envelope.Group{Swept: slices.Delete(slices.Clone(swept), i, i+1), Spiky: chunk > 0, Weights: 7900 * proto.MiB}
			excess := func() float64 {
				var items []proto.Coefficients
				for _, f := range envelope.Fit(g) {
					items = append(items, f.Coefficients)
				}
				bytes, _ := capAt(items, swept[i].SeqLen, 1)
				return float64(bytes)/float64(swept[i].Boundary) - 1
			}
			bare := excess()
			g.Replay = func(seqLen, batch int) proto.Bytes { return pr.replayCell(t.Context(), models[0], cell, seqLen, batch) }
			modelled := excess()
			t.Logf("chunk %d, length %d: %.2f %% above with the model, %.2f %% without", chunk, swept[i].SeqLen, 100*modelled, 100*bare)
			if bare < 0 || modelled < 0 || modelled > limit {
				t.Error("that is out of bounds")
			}
		}
	}
}
