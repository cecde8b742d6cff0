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
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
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
	truth := memorymodel.Model{Family: builtin.Family()}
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
			exact, err := memorymodel.Replayer{}.Predict(truth, replay.Question{
				Cell:      cell,
				Ties:      allocator.TieRulesOf(g.Torch),
				Step:      cell.Step,
				Shortcuts: replay.Shortcuts{EdgesOnly: true},
			})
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

// checkLeftOut leaves out each cell of a real sweep's groups in turn, and compares it with the cap that the others give.
func checkLeftOut(t *testing.T, file string, chunk int) {
	text, err := os.ReadFile("../../docs/measured/" + file)
	var report proto.Report
	if err != nil || json.Unmarshal(text, &report) != nil {
		t.Fatal("cannot read the sweep: ", err)
	}
	swept := slices.DeleteFunc(report.Cells, func(c proto.CellReport) bool { return c.ChunkSize != chunk || len(c.Env) > 0 })
	var excesses []float64
	pr := newBench(t).predictor()
	for _, left := range swept {
		row := slices.DeleteFunc(slices.Clone(swept), func(c proto.CellReport) bool { return c.Batch != left.Batch || c.SeqLen == left.SeqLen })
		if !slices.ContainsFunc(row, func(c proto.CellReport) bool { return c.SeqLen < left.SeqLen }) ||
			!slices.ContainsFunc(row, func(c proto.CellReport) bool { return c.SeqLen > left.SeqLen }) {
			continue
		}
		boundaries := map[envelope.Size]proto.Bytes{}
		for _, c := range row {
			boundaries[envelope.Size{SeqLen: c.SeqLen, Batch: c.Batch}] = c.Boundary.Boundary
		}
		caps, _ := fitBoundaries(t, pr, proto.Cell{Workload: left.Workload, ChunkSize: chunk}, boundaries, 0)
		bytes, _ := capAt(caps, left.SeqLen, left.Batch)
		excesses = append(excesses, float64(bytes)/float64(left.Boundary.Boundary)-1)
	}
	least, most := slices.Min(excesses), slices.Max(excesses)
	t.Logf("%s, chunk %d: %d cells, %.1f to %.1f %% above", file, chunk, len(excesses), 100*least, 100*most)
	if limit := map[bool]float64{false: 0.04, true: 0.10}[chunk > 0]; least < 0 || swept[0].Workload.Name == workloads.ESMFold && most > limit {
		t.Error("that is out of bounds")
	}
}

// fixedView is a registry that holds one view.
type fixedView struct {
	Registry
	view registry.View
}

func (f fixedView) View() registry.View { return f.view }

// fitBoundaries returns the formulas and the quotas of a fleet that has certified these boundaries, and has no
// memory model of its own. A recording shows the weights, unless they are 0.
func fitBoundaries(t *testing.T, pr *Predictor, cell proto.Cell, boundaries map[envelope.Size]proto.Bytes, weights proto.Bytes) ([]proto.Coefficients, quota.Adviser) {
	var view registry.View
	cell.GPU, cell.Driver, cell.QuotaKind, cell.Step = sim.GPU, sim.Driver, proto.QuotaAllocator, proto.DefaultStep
	for size, boundary := range boundaries {
		cell.SeqLen, cell.Batch = size.SeqLen, size.Batch
		run := registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Stack: proto.Stack{Torch: sim.Torch}, Meters: proto.Meters{Weights: &weights}}
		view.Records = view.Records.With(&registry.Record{Key: registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()}, Cell: cell, Runs: []registry.Run{run},
			Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: boundary, BandsKnown: true}}})
	}
	pr.Registry = fixedView{view: view}
	var formulas []proto.Coefficients
	if job := plan.Next(view).Fit[0]; job.Inputs != "" { // a single cell gets no formula
		var err error
		if formulas, err = lastLimits(t, pr, job); err != nil {
			t.Fatal(err)
		}
	}
	return formulas, quota.Adviser{View: view, Index: &quota.Index{}, Library: quota.Library{Answers: pr.gridAnswers}}
}

func TestCapCoversRealCellsLeftOut(t *testing.T) {
	for _, file := range []string{"h200-esmfold/esmfold-24.json", "h200-others/train.json", "h200-others/write.json"} {
		checkLeftOut(t, file, 0)
	}
}

// Ten quotas miss this cell's fail band, and find 8,940 MiB.
func TestModelAgreesAboveAFailBand(t *testing.T) {
	builtin, _ := workloads.Open(workloads.ESMFold, nil)
	cell := proto.Cell{Torch: sim.Torch, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep,
		Env: map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True,max_split_size_mb:128"}}
	seen := []memorymodel.Seen{{SeqLen: 256, Batch: 1, Boundary: 9036 * proto.MiB}}
	if !(memorymodel.Replayer{}).Trusts(memorymodel.BuiltIn(builtin), cell, seen) {
		t.Error("the model is not used")
	}
}

// lastLimits returns the formulas that a fit would commit last.
func lastLimits(t *testing.T, pr *Predictor, f plan.Fit) (formulas []proto.Coefficients, err error) {
	err = pr.fitLimits(t.Context(), f, func(limits []proto.Coefficients, _ []registry.AddCheck) error {
		formulas = limits
		return nil
	})
	return formulas, err
}
