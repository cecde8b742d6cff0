package predict

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/advice/envelope"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func capAt(items []proto.Coefficients, seqLen, batch int) (proto.Bytes, bool) {
	for _, c := range items {
		if c.Target == proto.TargetCap && c.Domain.Contains(seqLen, batch) {
			return c.Bytes(seqLen, batch), true
		}
	}
	return 0, false
}

// axes are those of a sweep of ESMFold. An empty setting leaves PYTORCH_CUDA_ALLOC_CONF unset.
type axes struct {
	lengths, batches, chunks []int
	drivers, settings        []string
}

// sweepAndFit predicts all cells of a sweep, probes none, and fits its groups.
func sweepAndFit(t *testing.T, a axes) registry.View {
	m := newMemory()
	f := &simFleet{t: t, memory: m, try: sim.Try, replica: coordinatortest.NewReplica()}
	f.predict = newBench(t).with(f.replica, m)
	cell := proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold, Params: workloads.Defaults(workloads.ESMFold)},
		GPU: sim.GPU, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	var cells []proto.Cell
	for _, setting := range a.settings {
		if cell.Env = map[string]string{}; setting != "" {
			cell.Env["PYTORCH_CUDA_ALLOC_CONF"] = setting
		}
		for _, cell.Driver = range a.drivers {
			for _, cell.ChunkSize = range a.chunks {
				for _, cell.Batch = range a.batches {
					for _, cell.SeqLen = range a.lengths {
						cells = append(cells, cell)
					}
				}
			}
		}
	}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "s", Name: "s", Origin: proto.OriginSimulated, Cells: cells,
		Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyNone}}})
	for !f.settled() {
		f.round()
	}
	var groups plan.Groups
	count := len(a.settings) * len(a.drivers) * len(a.chunks)
	if missing := groups.Missing(f.replica.View()); len(missing) != count || missing[count-1].Reason != proto.MissingFitting {
		t.Errorf("before the fits: %+v", missing)
	}
	for _, job := range f.planner.Next(f.replica.View()).Fit {
		before := f.predict.gridAnswers.Made()
		if err := f.predict.Fit(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: %d cells replayed", nameOf(job.Group), f.predict.gridAnswers.Made()-before)
	}
	view := f.replica.View()
	if missing := groups.Missing(view); len(missing) > 0 || len(view.Coefficients) != count || !f.planner.Next(view).Empty() {
		t.Fatalf("%d groups have formulas, and missing are %+v", len(view.Coefficients), missing)
	}
	return view
}

func nameOf(g proto.Group) string {
	return fmt.Sprintf("%s, chunk %d, %q", g.Driver, g.ChunkSize, g.Env["PYTORCH_CUDA_ALLOC_CONF"])
}

// checkRandomCells compares each group's cap with exact replays of the built-in model, at n random cells.
func checkRandomCells(t *testing.T, a axes, n int) {
	view := sweepAndFit(t, a)
	builtin, _ := workloads.Open(workloads.ESMFold, nil)
	truth := model.Model{Family: builtin.Family()}
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		items := view.Coefficients[key].Models
		g, random := items[0].Group, rand.New(rand.NewPCG(32, 1))
		draw := func(of []int) int { return of[0] + random.IntN(of[len(of)-1]-of[0]+1) }
		least, most, mostSingle := 1.0, 0.0, 0.0
		limit := map[bool]float64{false: 0.04, true: 0.10}[g.ChunkSize > 0]
		for range n {
			cell := proto.Cell{Torch: g.Torch, Env: g.Env, ChunkSize: g.ChunkSize, SeqLen: draw(a.lengths), Batch: draw(a.batches),
				QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
			bytes, _ := capAt(items, cell.SeqLen, cell.Batch)
			exact, err := model.Replayer{}.Predict(truth, replay.Question{Cell: cell, Ties: allocator.TieRulesOf(g.Torch), Step: cell.Step, Shortcuts: replay.Shortcuts{EdgesOnly: true}})
			if err != nil {
				t.Fatal(err)
			}
			excess := float64(bytes)/float64(exact.Boundary.Boundary) - 1
			if least, most = min(least, excess), max(most, excess); cell.Batch == 1 {
				mostSingle = max(mostSingle, excess)
			}
		}
		caps := slices.DeleteFunc(slices.Clone(items), func(c proto.Coefficients) bool { return c.Target != proto.TargetCap })
		t.Logf("%s: %d formulas, %.2f to %.2f %% above %d random cells, and up to %.2f %% at batch 1", nameOf(g), len(caps), 100*least, 100*most, n, 100*mostSingle)
		if !(least >= 0 && mostSingle <= limit && most <= limit+0.08) || len(caps) > 12 || g.Torch != sim.Torch || items[len(items)-1].Target != proto.TargetReserve {
			t.Errorf("the formulas of %+v are wrong", g)
		}
	}
}

// One recording serves both environments, so the second group has no run at all. At batch 3,
// length 320 needs 3 % less than its neighbours.
func TestEveryEnvironmentGetsFormulas(t *testing.T) {
	checkRandomCells(t, axes{lengths: []int{312, 318, 328}, batches: []int{3}, chunks: []int{0},
		drivers: []string{sim.Driver}, settings: []string{"", "max_split_size_mb:128"}}, 16)
}

// checkLeftOut leaves out each cell of a real sweep's groups in turn, and compares it with the cap that the others give.
func checkLeftOut(t *testing.T, pr *Predictor, file string, chunk int) {
	text, err := os.ReadFile("../../docs/measured/" + file)
	var report proto.Report
	if err != nil || json.Unmarshal(text, &report) != nil {
		t.Fatal("cannot read the sweep: ", err)
	}
	var swept []envelope.Cell
	for _, c := range report.Cells {
		if c.ChunkSize == chunk && len(c.Env) == 0 {
			swept = append(swept, envelope.Cell{SeqLen: c.SeqLen, Batch: c.Batch, Boundary: c.Boundary.Boundary})
		}
	}
	cell := proto.Cell{Workload: report.Cells[0].Workload, ChunkSize: chunk, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	g, limit, replays := envelope.Group{Cell: cell}, map[bool]float64{false: 0.04, true: 0.10}[chunk > 0], []envelope.Replay{nil}
	if cell.Workload.Name == workloads.ESMFold {
		job := plan.Fit{Records: []*registry.Record{{Cell: cell}}}
		models, err := pr.findTrustedModels(t.Context(), job, swept)
		if err != nil || len(models.list) != 1 {
			t.Fatalf("the built-in model is not used: %v", err)
		}
		higher := swept[0]
		higher.Boundary += 200 * proto.MiB
		if wrong, _ := pr.findTrustedModels(t.Context(), job, []envelope.Cell{higher}); len(wrong.list) > 0 {
			t.Error("a model that is 200 MiB too low is used")
		}
		g.Fixed = 7900 * proto.MiB
		replays = append(replays, models.boundary)
	}
	for _, g.Replay = range replays {
		var excesses []float64
		for i, left := range swept {
			g.Swept = slices.Delete(slices.Clone(swept), i, i+1)
			if !slices.ContainsFunc(g.Swept, func(c envelope.Cell) bool { return c.Batch == left.Batch && c.SeqLen < left.SeqLen }) ||
				!slices.ContainsFunc(g.Swept, func(c envelope.Cell) bool { return c.Batch == left.Batch && c.SeqLen > left.SeqLen }) {
				continue
			}
			g.Swept = slices.DeleteFunc(g.Swept, func(c envelope.Cell) bool { return c.Batch != left.Batch })
			var items []proto.Coefficients
			for _, f := range envelope.Fit(g) {
				items = append(items, f.Coefficients)
			}
			bytes, _ := capAt(items, left.SeqLen, left.Batch)
			excesses = append(excesses, float64(bytes)/float64(left.Boundary)-1)
		}
		least, most := slices.Min(excesses), slices.Max(excesses)
		t.Logf("%s, chunk %d, with a model %t: %d cells, %.1f to %.1f %% above", file, chunk, g.Replay != nil, len(excesses), 100*least, 100*most)
		if least < 0 || g.Replay != nil && most > limit {
			t.Error("that is out of bounds")
		}
	}
}

func TestCapCoversRealCellsLeftOut(t *testing.T) {
	pr := newBench(t).predictor()
	for _, file := range []string{"h200-esmfold/esmfold-24.json", "h200-others/train.json", "h200-others/write.json"} {
		checkLeftOut(t, pr, file, 0)
	}
}

// Ten quotas miss this cell's fail band, and find 8,940 MiB.
func TestModelAgreesAboveAFailBand(t *testing.T) {
	builtin, _ := workloads.Open(workloads.ESMFold, nil)
	cell := proto.Cell{Torch: sim.Torch, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep,
		Env: map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True,max_split_size_mb:128"}}
	if !(model.Replayer{}).Trusts(model.BuiltIn(builtin), cell, []model.Seen{{SeqLen: 256, Batch: 1, Boundary: 9036 * proto.MiB}}) {
		t.Error("the model is not used")
	}
}
