package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// reachUpTo gives the job's recordings three training steps, of which the longest is cut to the length or has some
// number of tokens.
func reachUpTo(r *Rig, longest int) *Rig {
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		shape := []int{task.Cell.Batch, min(task.Cell.SeqLen, longest)}
		input := proto.StepInput{Name: "0.0", IsInteger: true, Shape: shape, Varying: []int{1}}
		kind := proto.StepKind{Module: "Net", Trains: true, Count: 3, Inputs: []proto.StepInput{input}}
		if task.Kind == proto.TaskRecord {
			result.Evidence.Steps = &proto.Steps{Kinds: []proto.StepKind{kind}}
			result.Evidence.Meters.Weights = new(r.Toy.Weights)
		}
	}
	return r
}

func ofLength(length int) facts.Size { return facts.Size{SeqLen: length, Batch: 1} }

func TestOnlyTheLengthsThatAJobHasReachedAreTrusted(t *testing.T) {
	t.Parallel()
	r := reachUpTo(NewToyRig(t, sim.Driver), 50)
	id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]"})
	wantTrust(r, ofLength(40))
	wantTrust(r, ofLength(48))
	for _, length := range []int{60, 64} {
		wantDoubt(r, ofLength(length), warning.FellShort, "training steps came only to length 50")
	}
	wantStanding(r, id, "pad every input")
	wantRefused(r, "pad every input")

	wantStanding(r, r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]"}), "are trusted")
	wantDoubt(r, ofLength(64), warning.FellShort, "length 50")
}

func TestAFormulasMarginForUnevenStepsGoesByTheJobsOwnSettings(t *testing.T) {
	t.Parallel()
	capUnder := func(env string) proto.Bytes {
		r := reachUpTo(NewToyRig(t, sim.Driver), proto.MaxSeqLen)
		r.Toy.OwnSettings = func(proto.Cell) string { return "max_split_size_mb:512" }
		r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48]" + env})
		piece, isFound := PieceAt(r.ToyAnswers().Caps(sim.Driver), ofLength(48))
		if !isFound {
			t.Fatalf("no formula with %q", env)
		}
		return piece.Bytes(48, 1)
	}
	replaced := capUnder(", env: [{PYTORCH_CUDA_ALLOC_CONF: '" + expandableSegments + "'}]")
	if want := capUnder(""); replaced != want {
		t.Errorf("under settings that the job replaces, its cap is %s, want %s", replaced, want)
	}
}

func TestAJobWhoseMemoryRisesSaysSo(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Steps = &proto.Steps{Rises: true} }
	r.SweepToy(plainMatrix)
	wantWarning(r, 40, warning.RisesWithSteps, "holds only for", true)
}

func TestATrainingJobThatWritesSamplesSaysSo(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	steps := proto.Steps{Kinds: []proto.StepKind{{Trains: true, Count: 5}, {Module: "Net", Count: 1, Tokens: 20}}}
	r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Steps = &steps }
	r.SweepToy(plainMatrix)
	wantWarning(r, 40, warning.WritesSamples, "not for more tokens", true)
}

// virtualDriver marks a GPU that really runs its jobs, and does not replay recordings.
const virtualDriver = "0.0.0-virtual"

// sweepWithOlderAgents returns a fleet whose results have no steps, and whose agents have just been upgraded.
func sweepWithOlderAgents(t *testing.T, m Matrix) *Rig {
	r := NewToyRig(t, virtualDriver)
	r.GPUs[0].FindsNoSteps = true
	id := r.SweepToy(m)
	before := r.askToy(virtualDriver, 40)
	runs := len(r.Toy.Runs)
	r.RestLong()
	wantDoubt(r, ofLength(40), warning.OutOfDate, "upgrade all coordinators and agents")
	wantStanding(r, id, "an earlier release")
	if len(r.Toy.Runs) > runs {
		t.Errorf("agents that find no steps have made %d more runs", len(r.Toy.Runs)-runs)
	}

	r.GPUs[0].FindsNoSteps = false
	reachUpTo(r, proto.MaxSeqLen)
	if m.More == "" {
		r.RestLong()
		if after := r.askToy(virtualDriver, 40); after.Quota != before.Quota || after.Trusted {
			t.Errorf("the cap was %s, and is %s with the reasons %v", before.Quota, after.Quota, after.Reasons)
		}
		wantStanding(r, id, "did not see which sizes")
	}
	return r
}

func TestResultsOfOlderAgentsAreOutOfDateUntilTheyAreMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := sweepWithOlderAgents(t, plainMatrix)
	request := coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true}
	reply, err := r.Leader.Submit(t.Context(), request)
	r.Must(err)
	r.RestLong()
	wantTrust(r, ofLength(40))
	wantStanding(r, reply.Matrix.ID, "are trusted")
	if increases := r.Replica.View().Inventory.Increases; len(increases) != 1 {
		t.Errorf("the results were put out of date by %+v", increases)
	}
}

func TestAPolicyMeasuresTheResultsOfOlderAgentsAgain(t *testing.T) {
	t.Parallel()
	withPolicy := plainMatrix
	withPolicy.More = "rollout: {on: new-stack}"
	r := sweepWithOlderAgents(t, withPolicy)
	r.RestLong()
	for _, length := range []int{32, 40, 48} {
		wantTrust(r, ofLength(length))
	}
	runs := len(r.Toy.Runs)
	r.RestLong()
	if len(r.Toy.Runs) > runs {
		t.Errorf("it goes on with %d more runs", len(r.Toy.Runs)-runs)
	}
}
