package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/revision"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	uncheckedSearch   = "checks: 0"
	uncertifiedSearch = "checks: 0, certify: none"
)

// toyAnswers returns what a fleet with the toy job says now.
func (r *rig) toyAnswers() answers {
	return answers{r.fullAdviser(), revision.Open(r.replica.View(), nil)}
}

// toyCap returns the cap of a size, and fails if there is none.
func (r *rig) toyCap(length, batch int) proto.Bytes {
	r.t.Helper()
	a, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: length, Batch: batch})
	r.must(err)
	return a.AllocatorCap
}

// toyFormula returns what the cap's formula gives a size, or 0.
func (r *rig) toyFormula(length, batch int) proto.Bytes {
	piece, _ := pieceAt(r.toyAnswers().caps(sim.Driver), facts.Size{SeqLen: length, Batch: batch})
	return piece.Bytes(length, batch)
}

// wantRunsCovered fails if the cap or the formula of a size lies below one of the job's runs there.
func (r *rig) wantRunsCovered() {
	r.t.Helper()
	for _, run := range r.toy.runs {
		limit := r.toyCap(run.Cell.SeqLen, run.Cell.Batch)
		formula := r.toyFormula(run.Cell.SeqLen, run.Cell.Batch)
		if min(limit, formula) < run.tensors {
			r.t.Fatalf("a run of %s took %s; its cap is %s, and its formula gives %s",
				run.Cell, run.tensors, limit, formula)
		}
	}
}

func TestAnOversizedCellLeavesAnotherTeamAlone(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "team-a", axes: "seq_len: [64, 96, 128]", search: uncertifiedSearch})
	before := r.toyCap(100, 1)
	r.sweepToy(toyMatrix{name: "team-b", axes: oversizedAxes, search: uncertifiedSearch})
	if r.toyCap(100, 1) != before || r.toyFormula(100, 1) < before {
		t.Errorf("the cap went from %s to %s, and the formula gives %s", before, r.toyCap(100, 1), r.toyFormula(100, 1))
	}
}

func TestOneRefusalDoesNotMarkASizeAsTooLarge(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "team-a", axes: "seq_len: [64, 96, 128]", search: uncheckedSearch})
	before := []proto.Bytes{r.toyCap(70, 1), r.toyCap(96, 1), r.toyFormula(96, 1)}
	r.toy.spoil = refuseOnce
	r.sweepToy(toyMatrix{name: "again", axes: "seq_len: 96", search: uncheckedSearch, remeasure: true})
	if after := []proto.Bytes{r.toyCap(70, 1), r.toyCap(96, 1), r.toyFormula(96, 1)}; !slices.Equal(after, before) {
		t.Errorf("the answers went from %v to %v", before, after)
	}
}

func TestAHighRunCountsUntilTwoLowerOnesAgree(t *testing.T) {
	matrix := toyMatrix{name: "rig", axes: "seq_len: [64, 68]", search: uncertifiedSearch}
	r := newToyRig(t, sim.Driver)
	r.toy.weights = 1200 * proto.MiB
	r.sweepToy(matrix)
	high := r.toyCap(64, 1)

	r.toy.weights = 600 * proto.MiB
	r.toy.noise = func() proto.Bytes { return proto.Bytes(len(r.toy.runs)) * 40 * proto.MiB }
	matrix.remeasure = true
	r.sweepToy(matrix)
	r.wantRunsCovered()
	a, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
	first := r.toy.runs[slices.IndexFunc(r.toy.runs, func(run *toyRun) bool { return run.Cell.SeqLen == 64 })]
	notes := strings.Join(a.WarningList().Messages(), "\n")
	if err != nil || !strings.Contains(notes, string(first.ID)) || !strings.Contains(notes, "--remeasure --again") {
		t.Errorf("the answer does not name run %s and how to retire it: %q, %v", first.ID, notes, err)
	}

	r.toy.noise = nil
	r.toy.weights = 100 * proto.MiB
	r.sweepToy(matrix)
	if r.toyCap(64, 1) > high/3 || r.toyFormula(64, 1) > high/3 {
		t.Errorf("the job has shrunk for good, but gets %s and %s", r.toyCap(64, 1), r.toyFormula(64, 1))
	}
}

// newGrownRig returns a fleet whose job has grown by 5 GiB since it was swept, and the matrix to measure it again.
func newGrownRig(t *testing.T, axes string) (*rig, toyMatrix) {
	r := newToyRig(t, sim.Driver)
	matrix := toyMatrix{name: "rig", axes: axes, search: uncheckedSearch}
	r.sweepToy(matrix)
	r.toy.weights += 5 * proto.GiB
	matrix.remeasure = true
	return r, matrix
}

func TestACancelledRemeasureKeepsItsRuns(t *testing.T) {
	for _, again := range []bool{false, true} {
		r, matrix := newGrownRig(t, "seq_len: [64, 68]")
		matrix.again = again
		id := r.submitToy(matrix)
		r.step()
		if last := r.toy.runs[len(r.toy.runs)-1]; last.tensors < 5*proto.GiB {
			t.Fatalf("the last run took only %s", last.tensors)
		}
		_, err := r.c.Cancel(t.Context(), id)
		r.must(err)
		r.wantRunsCovered()
		r.settle()
		r.wantRunsCovered()
	}
}

func TestARerunThatLacksRoomCounts(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.toy.spoil = lackRoom
	r.sweepToy(matrix)
	r.wantRunsCovered()
}

func TestARemeasureRaisesTheBatchSizesBetween(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68], batch: [1, 2, 4]")
	r.submitToy(matrix)
	need := tensorsAt(facts.Size{SeqLen: 68, Batch: 3}, r.toy.weights)
	for r.step() {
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
		r := newToyRig(t, sim.Driver)
		for i, lengths := range order {
			r.sweepToy(toyMatrix{name: fmt.Sprint("team-", i), axes: "seq_len: " + lengths, search: uncheckedSearch})
		}
		got := termsOf(r.toyAnswers().caps(sim.Driver))
		want = cmp.Or(want, got)
		if got != want || got == "" {
			t.Errorf("%v gives\n%sand one sweep\n%s", order, got, want)
		}
	}
}

func TestLongerSizesWithMoreKernelsLeaveAPinAlone(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	r.toy.kernels = func(length int) proto.Bytes { return proto.Bytes(length/80) * 100 * proto.MiB }
	r.sweepToy(toyMatrix{name: "team-a", axes: "seq_len: [64, 68]", search: uncertifiedSearch})
	pin := r.allDrivers(0, 0).Set[0].Revision
	r.sweepToy(toyMatrix{name: "team-b", axes: "seq_len: [84, 88]", search: uncertifiedSearch})
	pinned := r.allDrivers(pin, 0)
	if below := pinned.Set.Lack(pinned.Newest); below < 100*proto.MiB || reserveLack(pinned) > 0 {
		t.Errorf("the pin lies %s below the newest formula, and is called %s too low", below, reserveLack(pinned))
	}
}

func TestASmallSweepGetsItsFormulaBeforeALargeOneEnds(t *testing.T) {
	r := newToyRig(t, sim.Driver)
	large := r.submitToy(toyMatrix{
		name:   "team-b",
		axes:   "seq_len: 70..99 step 1",
		search: "checks: 0, strategy: bisect",
	})
	r.submitToy(toyMatrix{name: "team-a", axes: "seq_len: [60, 66]", search: "certify: none"})
	for range 60 {
		r.step()
	}
	piece, _ := pieceAt(r.toyAnswers().caps(sim.Driver), facts.Size{SeqLen: 65, Batch: 1})
	report, _ := r.replica.View().Report(large)
	if piece.Trusted == nil || !*piece.Trusted || report.Counts.Bisected == report.Counts.Total {
		t.Errorf("the small sweep has %+v, and the large one %+v", piece, report.Counts)
	}
}
