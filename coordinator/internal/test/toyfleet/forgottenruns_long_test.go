//go:build long

package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnOversizedJobReportLeavesTheFormulaAlone(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Install(SmallScript)
	r.SweepToy(Matrix{Name: "team-a", Axes: "seq_len: [64, 96, 128]", Search: uncertifiedSearch, More: WithPolicy})
	before := r.toyCap(100, 1)
	question := jobreport.Question{
		Workload: Workload,
		GPU:      sim.GPU,
		Driver:   sim.Driver,
		Origin:   proto.OriginSimulated,
		SeqLen:   2000,
		Batch:    8,
	}
	r.Send(jobreport.Report{
		Question: question,
		Cap:      before,
		Peak:     before,
		Outcome:  jobreport.OutOfMemory,
		Host:     "node-7",
	})
	for range 3 {
		r.Settle()
		r.Wait(2 * abandonsAfter)
	}
	if !slices.ContainsFunc(r.Toy.Runs, func(run *Run) bool { return run.Outcome == proto.OutcomeOOMDevice }) {
		t.Fatal("the report did not lead to a run that filled the card")
	}
	if r.toyCap(100, 1) != before || r.toyFormula(100, 1) < before {
		t.Errorf("the cap went from %s to %s, and the formula gives %s", before, r.toyCap(100, 1), r.toyFormula(100, 1))
	}
}

func TestASpotCheckRaisesTheBatchSizesBetween(t *testing.T) {
	r := newPolicyRig(t, NewCardMemory(), 1, "seq_len: [64, 68], batch: [1, 2, 4], driver: installed")
	capAt := func(batch int) proto.Bytes {
		question := answer.Question{Subject: answer.Subject{Workload: "esmfold"}, SeqLen: 68, Batch: batch}
		question.Origin = proto.OriginSimulated
		question.Kind = proto.QuotaAllocator
		return r.recommend(question).AllocatorCap
	}
	before := capAt(4)
	r.Install(LargeScript)
	for range 12 {
		r.Step()
		if capAt(3) < min(capAt(2), capAt(4)) {
			t.Fatalf("batches 2, 3 and 4 get %s, %s and %s", capAt(2), capAt(3), capAt(4))
		}
	}
	if capAt(2) <= before {
		t.Errorf("the job has grown, and batch 2 still gets %s", capAt(2))
	}
}
