package toyfleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var habitMatrix = Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: [1, 2]", Search: "certify: none, checks: 4"}

// listWarningsAt returns those of the quota and of the formula at a length.
func listWarningsAt(r *Rig, length int) []warning.List {
	r.T.Helper()
	return listWarningsOf(r, facts.Size{SeqLen: length, Batch: 1})
}

func listWarningsOf(r *Rig, size facts.Size) []warning.List {
	r.T.Helper()
	answers := r.ToyAnswers()
	a, err := answers.Quota(answer.AllDrivers, size)
	r.Must(err)
	piece, hasPiece := PieceAt(answers.Caps(answer.AllDrivers), size)
	if !hasPiece {
		r.T.Fatalf("%v has no formula", size)
	}
	return []warning.List{a.WarningList(), formulaset.Warnings(piece)}
}

func wantWarning(r *Rig, length int, code warning.Code, words string, isTrusted bool) {
	r.T.Helper()
	for _, list := range listWarningsAt(r, length) {
		said := strings.Join(list.Only(code).Messages(), "\n")
		if !strings.Contains(said, words) || list.Trusted() != isTrusted {
			r.T.Errorf("length %d lacks %q, or has the wrong trust: %q", length, words, list.Messages())
		}
	}
}

// wantDoubt expects that neither the quota nor the formula of a size is trusted.
func wantDoubt(r *Rig, size facts.Size, code warning.Code, words string) {
	r.T.Helper()
	for _, list := range listWarningsOf(r, size) {
		if said := strings.Join(list.Doubts().Only(code).Messages(), "\n"); !strings.Contains(said, words) {
			r.T.Errorf("%v lacks the doubt %q: %q", size, words, list.Messages())
		}
	}
}

func wantTrust(r *Rig, size facts.Size) {
	r.T.Helper()
	for _, list := range listWarningsOf(r, size) {
		if !list.Trusted() {
			r.T.Errorf("%v is not trusted: %q", size, list.Messages())
		}
	}
}

func wantStanding(r *Rig, id proto.MatrixID, words string) {
	r.T.Helper()
	standing, _ := r.PlanBehind().Standing(r.Replica.View().Sweeps[id])
	if said := fmt.Sprint(standing.Headline(), standing.Causes); !strings.Contains(said, words) {
		r.T.Errorf("the standing lacks %q: %s", words, said)
	}
}

func TestOneRunWithLeftoversEndsAllTrustAndOutlastsARemeasure(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
		if len(r.Toy.Runs) == 0 {
			result.Evidence.Habits.Leftovers = []string{"out/last\n.pt"}
		}
	}
	again := habitMatrix
	again.Remeasure = true
	again.Again = true
	for _, m := range []Matrix{habitMatrix, again} {
		id := r.SweepToy(m)
		for _, length := range []int{32, 40, 48} {
			wantWarning(r, length, warning.ChangedByOutput, "out/last?.pt", false)
		}
		if report, _ := r.Replica.View().Report(id); len(report.Habits.Leftovers) != 1 {
			t.Errorf("the status has %+v", report.Habits)
		}
	}
}

func TestOneRunThatRemovesFilesChangesTheAdvice(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
		if len(r.Toy.Runs) == 0 {
			result.Evidence.Habits.Leftovers = []string{"done/a"}
		} else if len(r.Toy.Runs) == 1 {
			result.Evidence.Habits.Removed = []string{"in/a"}
		}
	}
	r.SweepToy(habitMatrix)
	wantWarning(r, 40, warning.ChangedByOutput, "removed or emptied in/a", false)
}

func TestTasksNameTheLeftoversUntilTheyAreRetracted(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	var named []string
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		named = task.Leftovers[""]
		if task.Cell.SeqLen == 32 {
			result.Evidence.Habits.Leftovers = []string{"cache.pt"}
		}
	}
	const search = "certify: none, checks: 0"
	first := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 32", Search: search})
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: 48, env: [" + ModeEnv + "]", Search: search})
	if !slices.Equal(named, []string{"cache.pt"}) {
		t.Errorf("a later task names %q", named)
	}
	r.RetractAll(first)
	r.SweepToy(Matrix{Name: "c", Axes: "seq_len: 64", Search: search})
	if len(named) > 0 {
		t.Errorf("after the retraction, a task names %q", named)
	}
}

// padWithDigests makes the job pad its sizes, and gives its runs a digest of their allocations.
func padWithDigests(r *Rig, pad padding) *Rig {
	r.Toy.Shape = pad
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		result.Evidence.Allocations = proto.ShortDigest(fmt.Append(nil, r.Toy.Allocations(task.Cell, 0)))
	}
	return r
}

type padding func(facts.Size) facts.Size

func (pad padding) Reshape(size facts.Size) (facts.Size, proto.Bytes) { return pad(size), 0 }

func toOneSize(facts.Size) facts.Size { return facts.Size{SeqLen: 64, Batch: 2} }

func toOneBatch(s facts.Size) facts.Size { return facts.Size{SeqLen: s.SeqLen, Batch: 2} }

func TestAJobThatIgnoresItsSizesIsTrustedOnlyAtOneThatIsSweptAlone(t *testing.T) {
	t.Parallel()
	r := padWithDigests(NewToyRig(t, sim.Driver), toOneSize)
	r.SweepToy(habitMatrix)
	wantWarning(r, 48, warning.SameAtAllSizes, "pads", false)

	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 48"})
	wantWarning(r, 32, warning.SameAtAllSizes, "ask for length 48 at batch 1, which a matrix has alone", false)
	if alone := listWarningsAt(r, 48)[0]; !alone.Trusted() {
		t.Errorf("the size that was swept alone has %q", alone.Messages())
	}
}

func toOneLength(s facts.Size) facts.Size { return facts.Size{SeqLen: 64, Batch: s.Batch} }

func TestAnAxisWithoutEffectIsTrustedOnlyAtAValueThatIsSweptAlone(t *testing.T) {
	t.Parallel()
	at := func(length, batch int) facts.Size { return facts.Size{SeqLen: length, Batch: batch} }
	for key, c := range map[string]struct {
		pad            padding
		alone, advice  string
		trusted, other facts.Size
	}{
		"seq_len": {toOneLength, "seq_len: 48, batch: [1, 4]", "ask for length 48,", at(48, 2), at(32, 1)},
		"batch":   {toOneBatch, "seq_len: [32, 48], batch: 4", "ask for batch size 4,", at(40, 4), at(48, 1)},
	} {
		r := padWithDigests(NewToyRig(t, sim.Driver), c.pad)
		id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: [1, 4]"})
		wantDoubt(r, c.trusted, warning.UnusedSize, "axes."+key)
		wantStanding(r, id, "has no effect")

		id = r.SweepToy(Matrix{Name: "a", Axes: c.alone})
		wantTrust(r, c.trusted)
		wantDoubt(r, c.other, warning.UnusedSize, c.advice)
		wantStanding(r, id, "are trusted")
	}
}

func TestEqualPeaksAndOlderSweepsKeepTheirTrust(t *testing.T) {
	t.Parallel()
	equalPeaks := padWithDigests(NewToyRig(t, sim.Driver), toOneSize)
	equalPeaks.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		result.Evidence.Allocations = string(task.CellID)
	}
	older := padWithDigests(NewToyRig(t, sim.Driver), toOneSize)
	older.Replica.Failing(func(_ int, cmd registry.Command) error {
		if cmd.AddSweep != nil {
			cmd.AddSweep.ComparesSizes = false // as releases up to 0.13.0 stored it
		}
		return nil
	})
	for _, r := range []*Rig{equalPeaks, older} {
		r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "certify: none"})
		r.WantTrusted("after the sweep", LengthsBetween(32, 48, 8))
	}
}

func TestCrashedCheckRunsAreListedAndNoMoreAreAdvised(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen%16 != 0 {
			Crash(task, result)
			result.Why = "the length must be a multiple of 16"
		}
	}
	id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "checks: 4"})
	report, _ := r.Replica.View().Report(id)
	if crashes := report.CrashedChecks; len(crashes) == 0 || !strings.Contains(crashes[0].Why, "multiple of 16") {
		t.Errorf("the status has %+v", crashes)
	}
	wantWarning(r, 40, warning.Untested, "accepts only some sizes", false)
	standing, _ := r.PlanBehind().Standing(r.Replica.View().Sweeps[id])
	if said := fmt.Sprint(listWarningsAt(r, 40), standing); strings.Contains(said, "search.checks") {
		t.Errorf("more check runs are advised: %s", said)
	}
}

func TestTheStandingOfAFailedOrCancelledSweep(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	wantHeadline := func(id proto.MatrixID, words string) {
		t.Helper()
		standing, _ := r.PlanBehind().Standing(r.Replica.View().Sweeps[id])
		if !strings.Contains(standing.Headline(), words) {
			t.Errorf("%q lacks %q", standing.Headline(), words)
		}
	}
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if len(task.Cell.Env) > 0 {
			Crash(task, result)
		}
	}
	half := r.SweepToy(Matrix{Name: "half", Axes: "seq_len: [32, 48], env: [{}, " + ModeEnv + "]"})
	wantHeadline(half, "Only some simulated answers of half hold on today's GPUs: 2 of its cells failed.")

	cancelled := r.SubmitToy(Matrix{Name: "cancelled", Axes: "seq_len: [32, 64]"})
	r.Must(r.Propose(registry.Command{CancelSweep: &registry.CancelSweep{ID: cancelled}}))
	wantHeadline(cancelled, "its sweep was cancelled")
}
