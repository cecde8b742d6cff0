package coordinator

import (
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const onlyRecordings = "checks: 0, certify: none"

// newAnchorRig returns three GPUs that have swept a job and forgotten its runs, and a length that has not run.
func newAnchorRig(t *testing.T) (r *rig, newLength int) {
	r = newToyRig(t, sameDriver(3)...)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 56, 64, 80]"})
	newLength = r.findNewLength(42)
	r.toy.runs = nil
	return r, newLength
}

// findNewLength returns the first one that has not run, from some length on.
func (r *rig) findNewLength(length int) int {
	for slices.ContainsFunc(r.toy.runs, func(run *toyRun) bool { return run.Cell.SeqLen == length }) {
		length++
	}
	return length
}

func matrixOfLength(length int) toyMatrix {
	return toyMatrix{name: "b", axes: "seq_len: [" + describeInt(length) + "]", search: onlyRecordings}
}

func (r *rig) wantLengthsRun(want ...int) {
	r.t.Helper()
	if ran := lists.Map(r.toy.runs, func(run *toyRun) int { return run.Cell.SeqLen }); !slices.Equal(ran, want) {
		r.t.Fatalf("these lengths have run: %v, expected %v", ran, want)
	}
}

func (r *rig) countIncreases() int { return len(r.replica.View().Inventory.Increases) }

func (r *rig) setOffline(isOffline bool) {
	for _, g := range r.gpus {
		g.offline = isOffline
	}
}

// reportOutOfMemory sends what a job does that has hit the fleet's cap.
func (r *rig) reportOutOfMemory(size facts.Size) {
	r.t.Helper()
	a, err := r.toyAnswers().quota(quota.AllDrivers, size)
	r.must(err)
	question := jobreport.Question{Workload: toyWorkload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: size.SeqLen, Batch: size.Batch}
	report := jobreport.Report{Question: question, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}
	r.c.TakeJobReport(report, "team")
}

func TestTheLargestOldSizeRunsBeforeANewOne(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	id := r.submitToy(matrixOfLength(length))
	r.step()
	r.wantLengthsRun(80)
	view := r.replica.View()
	if left := plan.CountRuns(new(registry.Tally), view, view.Sweeps[id], r.now).Left; left != 1 || !r.isWaiting(id) {
		t.Errorf("the sweep announces %d runs while it waits, expected 1", left)
	}
	r.elect()
	r.settle()
	r.wantLengthsRun(80, length)
	r.wantSweeps(2)
	r.wantTrusted("after the sweep", lengthsBetween(40, 80, 1))
}

func TestAnAnchorLeavesTheResultsOfItsSweepAsTheyWere(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sameDriver(3)...)
	id := r.submitToy(toyMatrix{name: "a", axes: "seq_len: [40, 56, 64, 80]"})
	r.settle()
	length := r.findNewLength(42)
	before, _ := r.replica.View().Report(id)
	r.toy.runs = nil
	r.sweepToy(matrixOfLength(length))
	r.wantLengthsRun(80, length)
	after, _ := r.replica.View().Report(id)
	if !reflect.DeepEqual(after.Cells, before.Cells) {
		t.Errorf("the cells were\n%+v\nand are\n%+v", before.Cells, after.Cells)
	}
}

func TestOldSizesNeedNoAnchor(t *testing.T) {
	t.Parallel()
	r, _ := newAnchorRig(t)
	r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [56]", search: onlyRecordings, remeasure: true})
	if slices.ContainsFunc(r.toy.runs, func(run *toyRun) bool { return run.Cell.SeqLen == 80 }) {
		t.Error("length 80 has run again")
	}
}

func TestAnAnchorShowsGrowthThatANewSizeHides(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	r.toy.activations = proto.MiB * 3 / 2
	r.sweepToy(matrixOfLength(length))
	all := lengthsBetween(40, 80, 1)
	r.survey("after the sweep", all)
	r.remeasureAll()
	r.wantTrusted("after --remeasure", all)
	r.wantRaised("a", 40, 56, 64, 80)
}

func TestASurpriseAfterAnAnchorIsNoGrowth(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.toy.hump = 500 * proto.MiB
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 80]"})
	r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [24, 32]"})
	if r.countIncreases() > 0 {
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
		"a crash":     {crash, []int{80, 64, 56}},
		"a crowd":     {crowd, []int{80, 80, 80}},
		"one too big": {nil, []int{80, 64}},
	} {
		t.Run(name, func(t *testing.T) {
			r, length := newAnchorRig(t)
			r.toy.spoil = func(task proto.Task, result *proto.Result) {
				switch {
				case c.spoil != nil && task.Cell.SeqLen != length:
					c.spoil(task, result)
				case task.Cell.SeqLen == 80:
					result.Outcome = proto.OutcomeOOMDevice
				}
			}
			id := r.sweepToy(matrixOfLength(length))
			r.wantLengthsRun(append(c.anchors, length)...)
			r.wantState(id, registry.SweepSettled)
		})
	}
}

func TestAnAnchorWithoutAnAgentGoesWithItsSweep(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	id := r.submitToy(matrixOfLength(length))
	r.setOffline(true)
	r.restLong()
	report, _ := r.replica.View().Report(id)
	if waits := WaitsForAgents(report, nil); len(r.tasks) != 1 || len(waits) != 1 {
		t.Fatalf("the queue has %d tasks, and the sweep waits for %+v", len(r.tasks), waits)
	}
	_, err := r.c.Cancel(t.Context(), id)
	r.must(err)
	r.settle()
	r.setOffline(false)
	r.restLong()
	r.wantLengthsRun()
	r.wantTrusted("after the cancellation", lengthsBetween(40, 80, 1))

	r.sweepToy(matrixOfLength(length))
	r.wantLengthsRun(80, length)
}

func TestTheAnchorOfAWrongSweepLeavesNoGrowthBehind(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.toy.countWeights = func(meters *proto.Meters, weights proto.Bytes) { meters.Weights = &weights }
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 80]"})
	right := r.toy.weights
	r.toy.weights = 200 * proto.MiB
	other := matrixOfLength(r.findNewLength(42))
	wrong := r.sweepToy(other)
	r.toy.weights = right
	r.removeSweep(wrong)
	r.restLong()
	r.sweepToy(other)
	r.wantTrusted("after the right sweep", lengthsBetween(40, 80, 1))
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
			r := newToyRig(t, sim.Driver)
			if c.isWatched {
				r.install(smallScript)
			}
			swept := r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 56, 80]"})
			size := facts.Size{SeqLen: r.findNewLength(42), Batch: 1}
			if c.isAtCheckRun {
				size = r.listCheckedSizes(swept)[0]
			}
			r.toy.runs = nil
			r.toy.activations = 2 * proto.MiB
			r.reportOutOfMemory(size)
			r.restLong()
			r.wantLengthsRun()

			followed := r.followLikeTheCommand(r.startRemeasure(SubmitRequest{})[0].Matrix.ID)
			r.restLong()
			r.wantTrusted("after one --remeasure", lengthsBetween(40, 80, 1))
			for id := range r.replica.View().Sweeps {
				if id != swept && !slices.Contains(followed, id) {
					t.Errorf("--wait has not waited for %s", id)
				}
			}
			if hasAnchor := r.toy.runs[0].Cell.SeqLen != size.SeqLen; hasAnchor == c.isWatched {
				t.Errorf("length %d ran first", r.toy.runs[0].Cell.SeqLen)
			}
		})
	}
}

// followLikeTheCommand steps for as long as --remeasure --wait would wait for a sweep. It returns that one, and
// those that have followed it.
func (r *rig) followLikeTheCommand(id proto.MatrixID) []proto.MatrixID {
	r.t.Helper()
	findFollowUp := func() jobstatus.FollowUp {
		return jobstatus.FindFollowUp(r.replica.View(), r.replica.View().Sweeps[id])
	}
	for steps := 0; r.isWaiting(id) || findFollowUp().IsPending; steps++ {
		if steps > mostStepsToRest {
			r.t.Fatalf("the wait for %s does not end", id)
		}
		r.step()
	}
	followed := []proto.MatrixID{id}
	for i := 0; i < len(findFollowUp().Sweeps); i++ {
		followed = append(followed, r.followLikeTheCommand(findFollowUp().Sweeps[i])...)
	}
	return followed
}

func TestASpotCheckThatHasEndedIsNotListedAsRunning(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.install(smallScript)
	matrix := toyMatrix{name: "a", axes: "seq_len: [40, 80]", search: onlyRecordings, more: withPolicy}
	policy := r.sweepToy(matrix)
	r.toy.activations = 2 * proto.MiB
	r.reportOutOfMemory(facts.Size{SeqLen: 80, Batch: 1})
	isRunning := (*registry.SpotCheck).IsRunning
	for steps := 0; len(r.replica.View().Jobs.ListSpotChecks(isRunning)) == 0; steps++ {
		if steps > mostStepsToRest {
			t.Fatal("no spot check has started")
		}
		r.step()
	}
	_, err := r.c.Cancel(t.Context(), policy)
	r.must(err)
	r.restLong()
	for _, sweep := range r.replica.View().SweepList() {
		if sweep.State == registry.SweepRunning {
			t.Errorf("%s is still running", sweep.Matrix.ID)
		}
	}

	r.toy.runs = nil
	r.remeasureAll()
	r.wantLengthsRun()
	if got := r.toyCap(40, 1); got < r.toy.tensorsIn(proto.Cell{SeqLen: 40, Batch: 1}) {
		t.Errorf("the spot check's recordings were not taken over: length 40 gets %s", got.InMiB())
	}
}

func TestNoAnchorRunsUnderAnotherTorch(t *testing.T) {
	t.Parallel()
	r, length := newAnchorRig(t)
	r.submitToy(matrixOfLength(length))
	r.changeAll(func(g *rigGPU) { g.Odd.Torch = newTorch })
	r.settle()
	r.wantLengthsRun(length)
}
