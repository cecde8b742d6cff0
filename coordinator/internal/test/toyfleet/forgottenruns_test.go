package toyfleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	uncheckedSearch   = "checks: 0"
	uncertifiedSearch = "checks: 0, certify: none"
)

// toyCap returns the cap of a size, and fails if there is none.
func (r *Rig) toyCap(length, batch int) proto.Bytes {
	r.T.Helper()
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: length, Batch: batch})
	r.Must(err)
	return a.AllocatorCap
}

// toyFormula returns what the cap's formula gives a size, or 0.
func (r *Rig) toyFormula(length, batch int) proto.Bytes {
	piece, _ := PieceAt(r.ToyAnswers().Caps(sim.Driver), facts.Size{SeqLen: length, Batch: batch})
	return piece.Bytes(length, batch)
}

// wantRunsCovered fails if the cap or the formula of a size lies below one of the job's runs there.
func (r *Rig) wantRunsCovered() {
	r.T.Helper()
	for _, run := range r.Toy.Runs {
		limit := r.toyCap(run.Cell.SeqLen, run.Cell.Batch)
		formula := r.toyFormula(run.Cell.SeqLen, run.Cell.Batch)
		if min(limit, formula) < run.Tensors {
			r.T.Fatalf("a run of %s took %s; its cap is %s, and its formula gives %s",
				run.Cell, run.Tensors, limit, formula)
		}
	}
}

func TestAnOversizedCellLeavesAnotherTeamAlone(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "team-a", Axes: "seq_len: [64, 96, 128]", Search: uncertifiedSearch})
	before := r.toyCap(100, 1)
	r.SweepToy(Matrix{Name: "team-b", Axes: OversizedAxes, Search: uncertifiedSearch})
	if r.toyCap(100, 1) != before || r.toyFormula(100, 1) < before {
		t.Errorf("the cap went from %s to %s, and the formula gives %s", before, r.toyCap(100, 1), r.toyFormula(100, 1))
	}
}

func TestOneRefusalDoesNotMarkASizeAsTooLarge(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "team-a", Axes: "seq_len: [64, 96, 128]", Search: uncheckedSearch})
	before := []proto.Bytes{r.toyCap(70, 1), r.toyCap(96, 1), r.toyFormula(96, 1)}
	r.Toy.Spoil = RefuseOnce
	r.SweepToy(Matrix{Name: "again", Axes: "seq_len: 96", Search: uncheckedSearch, Remeasure: true})
	if after := []proto.Bytes{r.toyCap(70, 1), r.toyCap(96, 1), r.toyFormula(96, 1)}; !slices.Equal(after, before) {
		t.Errorf("the answers went from %v to %v", before, after)
	}
}

func TestAHighRunCountsUntilTwoLowerOnesAgree(t *testing.T) {
	matrix := Matrix{Name: "rig", Axes: "seq_len: [64, 68]", Search: uncertifiedSearch}
	r := NewToyRig(t, sim.Driver)
	r.Toy.Weights = 1200 * proto.MiB
	r.SweepToy(matrix)
	high := r.toyCap(64, 1)

	r.Toy.Weights = 600 * proto.MiB
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(2+len(r.Toy.Runs)%7) * 40 * proto.MiB }
	matrix.Remeasure = true
	r.SweepToy(matrix)
	r.wantRunsCovered()
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
	first := r.Toy.Runs[slices.IndexFunc(r.Toy.Runs, func(run *Run) bool { return run.Cell.SeqLen == 64 })]
	notes := strings.Join(a.WarningList().Messages(), "\n")
	if err != nil || !strings.Contains(notes, string(first.ID)) || !strings.Contains(notes, "--remeasure --again") {
		t.Errorf("the answer does not name run %s and how to retire it: %q, %v", first.ID, notes, err)
	}

	r.Toy.Noise = nil
	r.Toy.Weights = 100 * proto.MiB
	r.SweepToy(matrix)
	if r.toyCap(64, 1) > high/3 || r.toyFormula(64, 1) > high/3 {
		t.Errorf("the job has shrunk for good, but gets %s and %s", r.toyCap(64, 1), r.toyFormula(64, 1))
	}
}

// newGrownRig returns a fleet whose job has grown by 5 GiB since it was swept, and the matrix to measure it again.
func newGrownRig(t *testing.T, axes string) (*Rig, Matrix) {
	r := NewToyRig(t, sim.Driver)
	matrix := Matrix{Name: "rig", Axes: axes, Search: uncheckedSearch}
	r.SweepToy(matrix)
	r.Toy.Weights += 5 * proto.GiB
	matrix.Remeasure = true
	return r, matrix
}

func TestACancelledRemeasureKeepsItsRuns(t *testing.T) {
	for _, again := range []bool{false, true} {
		r, matrix := newGrownRig(t, "seq_len: [64, 68]")
		matrix.Again = again
		id := r.SubmitToy(matrix)
		r.Step()
		if last := r.Toy.Runs[len(r.Toy.Runs)-1]; last.Tensors < 5*proto.GiB {
			t.Fatalf("the last run took only %s", last.Tensors)
		}
		_, err := r.Leader.Cancel(t.Context(), id)
		r.Must(err)
		r.wantRunsCovered()
		r.Settle()
		r.wantRunsCovered()
	}
}

func TestARerunThatLacksRoomCounts(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.Toy.Spoil = LackRoom
	r.SweepToy(matrix)
	r.wantRunsCovered()
}

func TestARemeasureRaisesTheBatchSizesBetween(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68], batch: [1, 2, 4]")
	r.SubmitToy(matrix)
	need := TensorsAt(facts.Size{SeqLen: 68, Batch: 3}, r.Toy.Weights)
	for r.Step() {
		hasGrownBeside := max(r.toyCap(68, 2), r.toyCap(68, 4)) > 5*proto.GiB
		if hasGrownBeside && min(r.toyCap(68, 3), r.toyFormula(68, 3)) < need {
			t.Fatalf("batch 3 needs %s, and gets %s and %s", need, r.toyCap(68, 3), r.toyFormula(68, 3))
		}
	}
}

func TestTheOrderOfSweepsDoesNotChangeAFormula(t *testing.T) {
	const a, b, c = "[64, 96]", "[128, 160]", "[200, 256]"
	var want string
	for _, order := range [][]string{{"[64, 96, 128, 160, 200, 256]"}, {a, b, c}, {c, b, a}} {
		r := NewToyRig(t, sim.Driver)
		for i, lengths := range order {
			r.SweepToy(Matrix{Name: fmt.Sprint("team-", i), Axes: "seq_len: " + lengths, Search: uncheckedSearch})
		}
		got := TermsOf(r.ToyAnswers().Caps(sim.Driver))
		want = cmp.Or(want, got)
		if got != want || got == "" {
			t.Errorf("%v gives\n%sand one sweep\n%s", order, got, want)
		}
	}
}

func TestLongerSizesWithMoreKernelsLeaveAPinAlone(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.Toy.kernels = func(length int) proto.Bytes { return proto.Bytes(length/80) * 100 * proto.MiB }
	r.SweepToy(Matrix{Name: "team-a", Axes: "seq_len: [64, 68]", Search: uncertifiedSearch})
	pin := r.allDrivers(0, 0).Set[0].Revision
	r.SweepToy(Matrix{Name: "team-b", Axes: "seq_len: [84, 88]", Search: uncertifiedSearch})
	pinned := r.allDrivers(pin, 0)
	if below := pinned.Set.Lack(pinned.Newest); below < 100*proto.MiB || reserveLack(pinned) > 0 {
		t.Errorf("the pin lies %s below the newest formula, and is called %s too low", below, reserveLack(pinned))
	}
}

func TestASmallSweepGetsItsFormulaBeforeALargeOneEnds(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	large := r.SubmitToy(Matrix{
		Name:   "team-b",
		Axes:   "seq_len: 70..99 step 1",
		Search: "checks: 0, strategy: bisect",
	})
	r.SubmitToy(Matrix{Name: "team-a", Axes: "seq_len: [60, 66]", Search: "certify: none"})
	for range 60 {
		r.Step()
	}
	piece, _ := PieceAt(r.ToyAnswers().Caps(sim.Driver), facts.Size{SeqLen: 65, Batch: 1})
	report, _ := r.Replica.View().Report(large)
	if piece.Trusted == nil || !*piece.Trusted || report.Counts.Bisected == report.Counts.Total {
		t.Errorf("the small sweep has %+v, and the large one %+v", piece, report.Counts)
	}
}
