package toyfleet

import (
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const onlyRecordings = "checks: 0, certify: none"

// newAnchorRig returns three GPUs that have swept a job and forgotten its runs, and a length that has not run.
func newAnchorRig(t *testing.T) (r *Rig, newLength int) {
	r = NewToyRig(t, SameDriver(3)...)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 64, 80]"})
	newLength = r.findNewLength(42)
	r.Toy.Runs = nil
	return r, newLength
}

// findNewLength returns the first one that has not run, from some length on.
func (r *Rig) findNewLength(length int) int {
	for slices.ContainsFunc(r.Toy.Runs, func(run *Run) bool { return run.Cell.SeqLen == length }) {
		length++
	}
	return length
}

func matrixOfLength(length int) Matrix {
	return Matrix{Name: "b", Axes: "seq_len: [" + strconv.Itoa(length) + "]", Search: onlyRecordings}
}

func (r *Rig) wantLengthsRun(want ...int) {
	r.T.Helper()
	if ran := lists.Map(r.Toy.Runs, func(run *Run) int { return run.Cell.SeqLen }); !slices.Equal(ran, want) {
		r.T.Fatalf("these lengths have run: %v, expected %v", ran, want)
	}
}

func (r *Rig) setOffline(isOffline bool) {
	for _, g := range r.GPUs {
		g.Offline = isOffline
	}
}

func TestTheLargestOldSizeRunsBeforeANewOne(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	id := r.SubmitToy(matrixOfLength(length))
	r.Step()
	r.wantLengthsRun(80)
	view := r.Replica.View()
	if left := plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], r.Now).Left; left != 1 || !r.IsWaiting(id) {
		t.Errorf("the sweep announces %d runs while it waits, expected 1", left)
	}
	r.Elect()
	r.Settle()
	r.wantLengthsRun(80, length)
	r.wantSweeps(2)
	r.WantTrusted("after the sweep", LengthsBetween(40, 80, 1))
}

func TestASweepCountsTheRunsThatWaitForAnAnchorWhileAnotherRuns(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "old", Axes: "seq_len: [40, 80]", Search: onlyRecordings})
	r.Toy.Runs = nil
	const anotherKind = "quota: {kind: process}"
	id := r.SubmitToy(Matrix{Name: "new", Axes: "seq_len: [40, 50, 60, 70]", Search: onlyRecordings, More: anotherKind})
	r.Step()
	view := r.Replica.View()
	if runs := plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], r.Now); runs.Done+runs.Left != 5 {
		t.Errorf("the sweep announces %+v while it waits, expected the anchor and 4 runs", runs)
	}
}

func TestASweepCountsOneRecordingForAllAllocatorSettings(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	const axes = `seq_len: [40, 50, 60], env: [{}, {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	id := r.SubmitToy(Matrix{Name: "a", Axes: axes, Search: onlyRecordings})
	for range 2 { // before and after its tasks are issued
		view := r.Replica.View()
		if runs := plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], r.Now); runs.Done+runs.Left != 3 {
			t.Errorf("the sweep announces %+v, expected 3 runs", runs)
		}
		r.Step()
	}
}

func TestAnAnchorLeavesTheResultsOfItsSweepAsTheyWere(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(3)...)
	id := r.SubmitToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 64, 80]"})
	r.Settle()
	length := r.findNewLength(42)
	before, _ := r.Replica.View().Report(id)
	r.Toy.Runs = nil
	r.SweepToy(matrixOfLength(length))
	r.wantLengthsRun(80, length)
	after, _ := r.Replica.View().Report(id)
	if !reflect.DeepEqual(after.Cells, before.Cells) {
		t.Errorf("the cells were\n%+v\nand are\n%+v", before.Cells, after.Cells)
	}
}

func TestOldSizesNeedNoAnchor(t *testing.T) {
	t.Parallel()
	r, _ := newAnchorRig(t)
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [56]", Search: onlyRecordings, Remeasure: true})
	if slices.ContainsFunc(r.Toy.Runs, func(run *Run) bool { return run.Cell.SeqLen == 80 }) {
		t.Error("length 80 has run again")
	}
}

func TestAnAnchorShowsGrowthThatANewSizeHides(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	r.Toy.Activations = proto.MiB * 3 / 2
	r.SweepToy(matrixOfLength(length))
	all := LengthsBetween(40, 80, 1)
	r.Survey("after the sweep", all)
	r.remeasureAll()
	r.WantTrusted("after --remeasure", all)
	r.wantRaised("a", 40, 56, 64, 80)
}

// predictedAnchor is the length of the largest cell that newPredictedRig records. Its batch size is 2.
const predictedAnchor = 32

// newPredictedRig is like newAnchorRig, but its length has a cell, which was only predicted.
func newPredictedRig(t *testing.T) (r *Rig, length int) {
	r = NewToyRig(t, SameDriver(2)...)
	const axes = "seq_len: [32, 34, 36, 38, 40, 42, 44, 46, 48, 50, 52, 54, 56, 58, 60, 62, 64], batch: [1, 2]"
	r.SweepToy(Matrix{Name: "a", Axes: axes, Search: onlyRecordings})
	length = 42
	for r.findNewLength(length) != length {
		length += 2
	}
	if length > 64 {
		t.Fatal("no cell was predicted")
	}
	r.Toy.Runs = nil
	return r, length
}

func TestAPredictedSizeGetsAnAnchorWhenItIsReported(t *testing.T) {
	t.Parallel()
	r, length := newPredictedRig(t)
	r.Toy.Activations = 16 * proto.MiB
	r.ReportOutOfMemory(facts.Size{SeqLen: length, Batch: 1})
	r.RestLong()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.Step()
	r.wantLengthsRun(predictedAnchor)
	if r.CountIncreases() == 0 {
		t.Error("the growth was not noticed")
	}
}

func TestTheAnchorOfAPredictedSizeWaitsForAnAgent(t *testing.T) {
	t.Parallel()
	r, length := newPredictedRig(t)
	r.ReportOutOfMemory(facts.Size{SeqLen: length, Batch: 1})
	r.RestLong()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.setOffline(true)
	r.RestLong()
	r.setOffline(false)
	r.RestLong()
	r.wantLengthsRun(predictedAnchor, length)
	if r.CountIncreases() > 0 {
		t.Error("a steady job got an increase")
	}
}

func TestASurpriseAfterAnAnchorIsNoGrowth(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Hump = 500 * proto.MiB
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 80]"})
	r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [24, 32]"})
	if r.CountIncreases() > 0 {
		t.Error("a steady job got an increase")
	}
}

func TestNewSizesRunAlthoughTheirAnchorsFail(t *testing.T) {
	t.Parallel()
	crowd := func(_ proto.Task, result *proto.Result) {
		result.Outcome = proto.OutcomeCrowded
		result.Evidence = proto.Evidence{}
	}
	for name, c := range map[string]struct {
		spoil   func(proto.Task, *proto.Result)
		anchors []int
	}{
		"a crash":     {Crash, []int{80, 64, 56}},
		"a crowd":     {crowd, []int{80, 80, 80}},
		"one too big": {nil, []int{80, 64}},
	} {
		t.Run(name, func(t *testing.T) {
			r, length := newAnchorRig(t)
			r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
				switch {
				case c.spoil != nil && task.Cell.SeqLen != length:
					c.spoil(task, result)
				case task.Cell.SeqLen == 80:
					result.Outcome = proto.OutcomeOOMDevice
				}
			}
			id := r.SweepToy(matrixOfLength(length))
			r.wantLengthsRun(append(c.anchors, length)...)
			r.wantState(id, registry.SweepSettled)
		})
	}
}

func TestAnAnchorWithoutAnAgentGoesWithItsSweep(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	id := r.SubmitToy(matrixOfLength(length))
	r.setOffline(true)
	r.RestLong()
	report, _ := r.Replica.View().Report(id)
	if waits := outage.WaitsForAgents(report, nil); len(r.Tasks) != 1 || len(waits) != 1 {
		t.Fatalf("the queue has %d tasks, and the sweep waits for %+v", len(r.Tasks), waits)
	}
	_, err := r.Leader.Cancel(t.Context(), id)
	r.Must(err)
	r.Settle()
	r.setOffline(false)
	r.RestLong()
	r.wantLengthsRun()
	r.WantTrusted("after the cancellation", LengthsBetween(40, 80, 1))

	r.SweepToy(matrixOfLength(length))
	r.wantLengthsRun(80, length)
}

func TestTheAnchorOfAWrongSweepLeavesNoGrowthBehind(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.CountWeights = func(meters *proto.Meters, weights proto.Bytes) { meters.Weights = &weights }
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 80]"})
	right := r.Toy.Weights
	r.Toy.Weights = 200 * proto.MiB
	other := matrixOfLength(r.findNewLength(42))
	wrong := r.SweepToy(other)
	r.Toy.Weights = right
	r.RemoveSweep(wrong)
	r.RestLong()
	r.SweepToy(other)
	r.WantTrusted("after the right sweep", LengthsBetween(40, 80, 1))
}

// Without a policy, a report waits for an operator. Agents that watch the job make a spot check, and others an anchor.
func TestOneRemeasureFollowsAReportToItsEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ isWatched, isAtCheckRun bool }{
		"with an anchor":    {},
		"with a spot check": {isWatched: true},
		"at a check run":    {isWatched: true, isAtCheckRun: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewToyRig(t, sim.Driver)
			if c.isWatched {
				r.Install(SmallScript)
			}
			swept := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 80]"})
			size := facts.Size{SeqLen: r.findNewLength(42), Batch: 1}
			if c.isAtCheckRun {
				size = r.ListCheckedSizes(swept)[0]
			}
			r.Toy.Runs = nil
			r.Toy.Activations = 2 * proto.MiB
			r.ReportOutOfMemory(size)
			r.RestLong()
			r.wantLengthsRun()

			followed := r.followLikeTheCommand(r.StartRemeasure(coordinator.SubmitRequest{})[0].Matrix.ID)
			r.RestLong()
			r.WantTrusted("after one --remeasure", LengthsBetween(40, 80, 1))
			for id := range r.Replica.View().Sweeps {
				if id != swept && !slices.Contains(followed, id) {
					t.Errorf("--wait has not waited for %s", id)
				}
			}
			if hasAnchor := r.Toy.Runs[0].Cell.SeqLen != size.SeqLen; hasAnchor == c.isWatched {
				t.Errorf("length %d ran first", r.Toy.Runs[0].Cell.SeqLen)
			}
		})
	}
}

// followLikeTheCommand steps for as long as --remeasure --wait would wait for a sweep. It returns that one, and
// those that have followed it.
func (r *Rig) followLikeTheCommand(id proto.MatrixID) []proto.MatrixID {
	r.T.Helper()
	findFollowUp := func() apitypes.FollowUp {
		return jobstatus.FindFollowUp(r.Replica.View(), r.Replica.View().Sweeps[id])
	}
	for steps := 0; r.IsWaiting(id) || findFollowUp().IsPending; steps++ {
		if steps > mostStepsToRest {
			r.T.Fatalf("the wait for %s does not end", id)
		}
		r.Step()
	}
	followed := []proto.MatrixID{id}
	for i := 0; i < len(findFollowUp().Sweeps); i++ {
		followed = append(followed, r.followLikeTheCommand(findFollowUp().Sweeps[i])...)
	}
	return followed
}

func TestASpotCheckThatHasEndedIsNotListedAsRunning(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Install(SmallScript)
	matrix := Matrix{Name: "a", Axes: "seq_len: [40, 80]", Search: onlyRecordings, More: WithPolicy}
	policy := r.SweepToy(matrix)
	r.Toy.Activations = 2 * proto.MiB
	r.ReportOutOfMemory(facts.Size{SeqLen: 80, Batch: 1})
	isRunning := (*registry.SpotCheck).IsRunning
	for steps := 0; len(r.Replica.View().Jobs.ListSpotChecks(isRunning)) == 0; steps++ {
		if steps > mostStepsToRest {
			t.Fatal("no spot check has started")
		}
		r.Step()
	}
	_, err := r.Leader.Cancel(t.Context(), policy)
	r.Must(err)
	r.RestLong()
	for _, sweep := range r.Replica.View().SweepList() {
		if sweep.State == registry.SweepRunning {
			t.Errorf("%s is still running", sweep.Matrix.ID)
		}
	}

	r.Toy.Runs = nil
	r.remeasureAll()
	r.wantLengthsRun()
	if got := r.toyCap(40, 1); got < r.Toy.TensorsIn(proto.Cell{SeqLen: 40, Batch: 1}) {
		t.Errorf("the spot check's recordings were not taken over: length 40 gets %s", got.InMiB())
	}
}

func TestNoAnchorRunsUnderAnotherTorch(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	r.SubmitToy(matrixOfLength(length))
	r.ChangeAll(func(g *GPU) { g.Odd.Torch = NewTorch })
	r.Settle()
	r.wantLengthsRun(length)
}
