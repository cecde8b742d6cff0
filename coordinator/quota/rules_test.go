package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func askBuiltIn(t *testing.T, subject answer.Subject, length int, torch string) answer.Recommendation {
	t.Helper()
	r, err := builtIn(t).Recommend(
		answer.Question{Subject: subject, SeqLen: length, Batch: 1, Kind: proto.QuotaProcess, Torch: torch})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Each rule must cover the replay of its script by itself, without the help of other margins.
func TestMarginsCoverOtherScripts(t *testing.T) {
	model, _ := workloads.Open(workloads.ESMFold, nil)
	model = model.WithDefaultRecycles()
	for _, c := range []struct {
		rule       sizing.Rule
		script     *workloads.Model
		length     int
		gpu, torch string
	}{
		{sizing.OtherInputs, model, 256, "", "2.15"},
		{sizing.Workspaces, model.WithSmallWorkspace(), 554, "T4", "2.11"},
	} {
		r := askBuiltIn(t, answer.Subject{Workload: workloads.ESMFold, GPU: c.gpu, ChunkSize: 64}, c.length, c.torch)
		program, err := c.script.Family().At(c.length, 1, 64)
		if err != nil {
			t.Fatal(err)
		}
		swept, err := program.Sweep(allocator.SweepOptions{Settings: allocator.Settings{}.WithTies(allocator.TieRulesOf(c.torch)), OneLayout: true,
			Kind: allocator.SweepDevice, Overhead: int64(r.Outside)})
		if covered := r.Boundary + sizing.Margins(r.Margins).Total(c.rule); err != nil ||
			proto.Bytes(swept.Boundary) > covered {
			t.Errorf("%s covers %s, but its script needs %s (%v)", c.rule, covered, proto.Bytes(swept.Boundary), err)
		}
	}
}

// Torch 2.15 is replayed, and needs less here than real runs on 2.11 did.
func TestReplayedAnswerCoversRealRuns(t *testing.T) {
	q := answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold, ChunkSize: 64}, SeqLen: 384, Batch: 1,
		Kind: proto.QuotaAllocator}
	measured, errMeasured := builtIn(t).Recommend(q)
	q.Torch = "2.15"
	r, err := builtIn(t).Recommend(q)
	if err != nil || errMeasured != nil {
		t.Fatal(err, errMeasured)
	}
	const worstPrediction = 22 * proto.MiB // on an H200
	if margins := sizing.Margins(r.Margins); r.Boundary+margins.Total(sizing.OtherRuns) < measured.Boundary ||
		margins.Total(sizing.Addresses) < worstPrediction {
		t.Errorf("real runs needed %s; the boundary is %s, with %s", measured.Boundary, r.Boundary, margins)
	}
}

func TestLoopsAllowForOrdersThatWereNotReplayed(t *testing.T) {
	r := wholeJob{question: answer.Question{Torch: "2.11"}, lengths: []int{100, 150, 384}}.ask(t)
	if stranded := r.Boundary - r.Stream.Alone; stranded == 0 ||
		sizing.Margins(r.Margins).Total(sizing.InputOrders) < stranded/2 {
		t.Errorf("replayed orders need %s more than the longest input, and the margins are %s",
			stranded, r.DescribeMargins())
	}
}

func TestHopperGPUsGetNoMarginForASmallerWorkspace(t *testing.T) {
	r := askBuiltIn(t, answer.Subject{Workload: workloads.ESMFold, GPU: "H100", ChunkSize: 64}, 554, "2.11")
	if margins := sizing.Margins(r.Margins); margins.Total(sizing.Workspaces) > 0 || !r.IsBorrowed() {
		t.Errorf("the warnings are %q, and the margins %s", r.Messages(), margins)
	}
}

func TestUpperBoundsLeaveRoom(t *testing.T) {
	folder, _ := workloads.Open(workloads.ESMFold2, nil)
	r := askBuiltIn(t, answer.Subject{Workload: workloads.ESMFold2}, 60, "2.11")
	if got := sizing.Margins(r.Margins).Total(sizing.OtherInputs); got != folder.ResidueMargin(60, 1) {
		t.Errorf("any protein gets %s more than tryptophans", got)
	}
	model, _ := workloads.Open(workloads.ESMFold, nil)
	r = askBuiltIn(t, answer.Subject{Workload: workloads.ESMFold}, 5000, "2.11")
	if tensors := model.PeakAllocated(5000, 1, 0); r.Boundary < tensors/4*5 {
		t.Errorf("a run that is too large to replay gets %s for %s of tensors", r.Boundary, tensors)
	}
}

// A job with expandable segments can hold one page more than its cap, and a limit on the process counts that page.
func TestConvertedBoundaryCoversTheLastPage(t *testing.T) {
	const boundary, page = 11 * proto.GiB, 20 * proto.MiB
	w, q := quotatest.New(t, traces), question(384, 1, process, expandable)
	cell := quotatest.Cell(384, 1, 0)
	cell.Env = q.Env
	w.Add("expandable", cell)
	w.Record(cell)
	w.Settle(cell, registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: boundary, FailBands: []proto.Band{}}})
	a := adviser(w)
	a.Library = lost()
	r, err := a.Recommend(q)
	if err != nil || r.Basis != answer.BasisTranslated {
		t.Fatalf("%+v, %v", r, err)
	}
	if covered := r.Quota - sizing.Margins(r.Margins).Total(sizing.Script, sizing.OutsidePyTorch, sizing.Addresses); covered < boundary+page+r.Outside {
		t.Errorf("the quota is %s, with %s", r.Quota, r.DescribeMargins())
	}
}

func TestLoopGetsNoLowerCapThanItsLargestInput(t *testing.T) {
	a := builtIn(t)
	q := answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold}, SeqLen: 40, Batch: 1,
		Kind: proto.QuotaAllocator, Torch: "2.11"}
	alone, errAlone := a.Recommend(q)
	loop, err := a.Answer(answer.Job{Question: q, Lengths: answer.Lengths{40}, Loop: answer.Loop{EmptyCache: true}})
	if err != nil || errAlone != nil || loop.Quota < alone.Quota {
		t.Errorf("one input gets %s (%v), and a loop over it %s (%v)", alone.Quota, errAlone, loop.Quota, err)
	}
}
