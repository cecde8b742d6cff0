package oracle

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func awaitsTestOfModel(a answer.Recommendation) bool {
	return slices.ContainsFunc(a.Margins, func(m sizing.Margin) bool { return m.Why == recommend.UntilModelIsTested })
}

func TestAQuotaIsAtLeastTheTestedFormulaWhileItsModelIsReplaced(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "first", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	size := facts.Size{SeqLen: 45, Batch: 1}
	tested, _ := toyfleet.PieceAt(r.ToyAnswers().Caps(sim.Driver), size)
	formula := tested.Bytes(size.SeqLen, size.Batch)
	ask := func() answer.Recommendation {
		a, err := r.ToyAnswers().Quota(sim.Driver, size)
		r.Must(err)
		if !a.Trusted {
			t.Fatalf("at raft index %d, the quota is not trusted: %q", r.Replica.Index, a.Messages())
		}
		return a
	}
	if before := ask(); awaitsTestOfModel(before) || before.AllocatorCap >= formula {
		t.Fatalf("at rest, the cap is %s, and the formula gives %s", before.AllocatorCap, formula)
	}

	raised := 0
	r.AfterCommand = func(command registry.Command, _ registry.View) {
		if a := ask(); command.SetProgram != nil {
			raised++
			if !awaitsTestOfModel(a) || a.AllocatorCap < formula {
				t.Errorf("an untested model gives the cap %s, below the formula's %s", a.AllocatorCap, formula)
			}
		}
	}
	r.SweepToy(toyfleet.Matrix{Name: "second", Axes: "seq_len: [40, 64]", Search: "certify: none"})
	if raised == 0 || awaitsTestOfModel(ask()) {
		t.Errorf("%d models were stored, and the margins at rest are %v", raised, ask().Margins)
	}
}

func TestOneModelHasTheRunsOfMatricesThatNameTheirTorchAndOfOthers(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.Rises, At: 48})
	r.SweepToy(toyfleet.Matrix{Name: "named", Axes: "seq_len: [44, 80]", Search: "certify: none"})
	r.ChangeAll(toyfleet.WithNewTorch)
	r.Night()
	r.ChangeAll(func(g *toyfleet.GPU) { g.Odd.Torch = "" })
	r.SubmitToy(toyfleet.Matrix{Name: "unnamed", Axes: "seq_len: [24, 36]", Search: "certify: none"})
	r.ChangeAll(toyfleet.WithNewTorch)
	r.RestLong()

	for _, record := range r.Replica.View().Records.All() {
		if record.Cell.SeqLen == 24 && (record.Cell.Torch != "" || record.Group().Torch != toyfleet.NewTorch) {
			t.Fatalf("%s has run under torch %s", record.Cell, record.Group().Torch)
		}
	}
	wantAnswers(r, 24, 80)
}

func TestEachTorchKeepsItsOwnModel(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "old", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	question := answer.Question{
		Subject: answer.Subject{Workload: toyfleet.Workload},
		SeqLen:  45,
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Torch:   r.GPUs[0].Torch(),
	}
	before, err := r.FullAdviser().Recommend(question)
	r.Must(err)
	r.SubmitToy(toyfleet.Matrix{Name: "new", Axes: "seq_len: [36, 50, 76]", Search: "certify: none"})
	r.ChangeAll(toyfleet.WithNewTorch)
	r.RestLong()

	for _, torch := range []string{question.Torch, toyfleet.NewTorch} {
		asked := question
		asked.Torch = torch
		a, err := r.FullAdviser().Recommend(asked)
		r.Must(err)
		need := r.FindBoundary(proto.Cell{SeqLen: asked.SeqLen, Batch: asked.Batch, Torch: torch})
		if a.Basis != before.Basis || a.Boundary != need {
			t.Errorf("under torch %s, a %s gives the boundary %s, want %s", torch, a.Basis, a.Boundary, need)
		}
	}
}

func TestCheckRunsFollowWhenTheTorchOfASweepIsBack(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	r.SubmitToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	for len(r.Toy.Runs) == 0 {
		r.Step()
	}
	r.ChangeAll(toyfleet.WithNewTorch)
	r.RestLong()
	if len(r.Toy.Runs) != 2 {
		t.Fatalf("the sweep has made %d runs, want only its two recordings", len(r.Toy.Runs))
	}
	r.ChangeAll(func(g *toyfleet.GPU) { g.Odd.Torch = "" })
	r.RestLong()
	r.WantTrusted("after the upgrade was undone", toyfleet.LengthsBetween(35, 75, 20))
}

// Deleting all check runs with the results that they have tested would be simpler, but would end this.
func TestASteadyJobStaysTrustedWhileItIsMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	m := toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 80]"}
	r.SweepToy(m)
	r.AfterCommand = func(registry.Command, registry.View) {
		r.WantTrusted(fmt.Sprint("at raft index ", r.Replica.Index), toyfleet.LengthsBetween(35, 75, 20))
	}
	m.Remeasure = true
	m.Again = true
	r.SweepToy(m)
}
