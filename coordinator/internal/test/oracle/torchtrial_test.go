package oracle

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// In these histories, a fleet tries a new torch and goes back to the old one.

func withOldTorch(g *toyfleet.GPU) { g.Odd.Torch = "" }

// stepUntilRun lets the fleet work until it has stored a result that passes a test.
func stepUntilRun(r *toyfleet.Rig, isWanted func(*registry.Record, registry.Run) bool) {
	r.T.Helper()
	const mostSteps = 200
	for range mostSteps {
		r.Step()
		for _, record := range r.Replica.View().Records.All() {
			for _, run := range record.Runs {
				if isWanted(record, run) {
					return
				}
			}
		}
	}
	r.T.Fatal("the fleet has not made that run")
}

func TestAFailureUnderATorchThatNoGPUHasRaisesNoQuota(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [48, 80]", More: "rollout: {on: new-stack}"})
	askCap := func() proto.Bytes {
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 48, Batch: 1})
		r.Must(err)
		return a.AllocatorCap
	}
	before := askCap()
	toyfleet.WithNewTorch(r.GPUs[0])
	stepUntilRun(r, func(record *registry.Record, run registry.Run) bool {
		hasFailed := run.Outcome.Verdict() == proto.VerdictFail
		return hasFailed && record.Cell.SeqLen == 48 && run.Stack.Torch == toyfleet.NewTorch
	})
	if during := askCap(); during <= before {
		t.Errorf("while the GPUs have the new torch, the cap is %s, and it was %s", during, before)
	}

	r.ChangeAll(withOldTorch)
	if after := askCap(); after != before {
		t.Errorf("the cap is %s after the trial, and was %s before it", after, before)
	}
}

func TestAFormulaStoresNoNeedOfAnotherTorch(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	oldTorch := r.GPUs[0].Torch()
	r.AfterCommand = func(command registry.Command, _ registry.View) {
		if command.SetCoefficients == nil || command.SetCoefficients.Models[0].Group.Torch != oldTorch {
			return
		}
		for _, need := range formulaset.Set(command.SetCoefficients.Models).ReadSurvey().Needs {
			if need.Bytes >= findNewBoundary(r, need.Size) {
				t.Errorf("the formula for torch %s takes %v to need %s", oldTorch, need.Size, need.Bytes)
			}
		}
	}
	r.SubmitToy(toyfleet.Matrix{
		Name:   "dense",
		Axes:   "seq_len: 32..64 step 2, batch: [1, 2]",
		Search: "certify: none",
		More:   "rollout: {on: new-stack}",
	})
	stepUntilRun(r, func(record *registry.Record, _ registry.Run) bool { return record.Check != nil })
	r.ChangeAll(toyfleet.WithNewTorch)
	r.ChangeAll(withOldTorch)
	r.SweepToy(toyfleet.Matrix{Name: "wider", Axes: "seq_len: [40, 80]"})
}

func findNewBoundary(r *toyfleet.Rig, size facts.Size) proto.Bytes {
	return r.FindBoundary(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch, Torch: toyfleet.NewTorch})
}

func TestPredictedCellsGetNoFormulaUnderATorchThatTheyDoNotComeFrom(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewJumpRig(t, toyfleet.Jump{Kind: toyfleet.PadsToPower, At: 1})
	r.Add(sim.Driver)
	first := toyfleet.Matrix{
		Name:   "first",
		Axes:   `seq_len: [64, 80], batch: [2, 4], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`,
		Search: "certify: none",
	}
	r.SweepToy(first)
	toyfleet.WithNewTorch(r.GPUs[1])
	r.RestLong()
	r.StartRemeasure(coordinator.SubmitRequest{})
	r.Step()
	first.Remeasure = true
	r.SubmitToy(first) // the oldest recording will be one of the new torch
	r.Step()
	r.SweepToy(toyfleet.Matrix{Name: "dense", Axes: "seq_len: 32..64 step 2, batch: [1, 2]", Search: "certify: none"})

	for _, set := range r.Replica.View().Coefficients {
		if group := set.Models[0].Group; len(group.Env) == 0 && group.Torch == toyfleet.NewTorch {
			t.Errorf("the default settings have a formula under torch %s, which they never ran under", group.Torch)
		}
	}
}

func TestARecordingUnderATorchThatNoGPUHasTakesNoTrust(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	const policy = "quota: {kind: process}\nrollout: {on: new-stack}"
	r.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 56]", More: policy})
	r.SweepToy(toyfleet.Matrix{Name: "b", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	toyfleet.WithNewTorch(r.GPUs[0])
	stepUntilRun(r, func(record *registry.Record, run registry.Run) bool {
		return record.Cell.SeqLen == 56 && run.Stack.Torch == toyfleet.NewTorch
	})
	r.ChangeAll(withOldTorch)
	r.WantTrusted("after the trial", toyfleet.LengthsBetween(55, 57, 1))
}

func TestABoundaryThatAnotherTorchTestedIsNotConvertedForTheOneThatRecordedIt(t *testing.T) {
	t.Parallel()
	r := toyfleet.NewToyRig(t, sim.Driver)
	size := facts.Size{SeqLen: 64, Batch: 1}
	r.ChangeAll(toyfleet.WithNewTorch)
	r.SubmitToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [64]"})
	stepUntilRun(r, func(_ *registry.Record, run registry.Run) bool { return run.Kind == proto.TaskRecord })
	r.ChangeAll(withOldTorch)
	r.Settle()

	question := oracleQuestion{Size: size, model: modelOf(r.GPUs[0]), driver: sim.Driver, kind: proto.QuotaProcess}
	asked := question.asQuota()
	asked.Torch = toyfleet.NewTorch
	a, err := r.FullAdviser().Recommend(asked)
	r.Must(err)
	if need := findNewBoundary(r, size); a.AllocatorCap < need {
		t.Errorf("the cap for torch %s is %s, and the job needs %s", a.Torch, a.AllocatorCap, need)
	}
}
