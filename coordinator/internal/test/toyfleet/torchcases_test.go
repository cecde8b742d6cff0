package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCheckRunsAreNotMadeUnderAnotherTorch(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 96]"})
	later := r.SweepToy(Matrix{Name: "b", Axes: "seq_len: [128]"})
	r.GPUs[0].Odd.Torch = NewTorch
	r.RestLong()
	runs := len(r.Toy.Runs)
	r.RemoveSweep(later)
	r.RestLong()
	if made := len(r.Toy.Runs) - runs; made > 0 {
		t.Errorf("%d runs were made under the new torch, to test the results of the old one", made)
	}
}

func TestAnswersAreNotTrustedHalfwayThroughANewTorch(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	m := Matrix{Name: "a", Axes: "seq_len: [64, 80, 96]"}
	r.SweepToy(m)
	before, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
	r.Must(err)
	r.GPUs[0].Odd.Torch = NewTorch
	r.RestLong()
	r.AfterCommand = func(registry.Command, registry.View) {
		a, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
		r.Must(err)
		tensors := r.Toy.TensorsIn(proto.Cell{SeqLen: 70, Batch: 1, Torch: NewTorch})
		if oldCap := before.AllocatorCap; a.Trusted && a.AllocatorCap <= oldCap {
			t.Fatalf("the cap of %s is trusted, although the tensors have grown to %s", oldCap.InMiB(), tensors.InMiB())
		}
	}
	r.SweepToy(m)
	r.WantTrusted("after it", LengthsBetween(64, 96, 1))
}

func TestARepeatUnderANewTorchVouchesForNoOtherSize(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	sweep := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 96]"})
	r.GPUs[0].Odd.Torch = NewTorch
	r.RestLong()
	runs := len(r.Toy.Runs)
	first := r.Replica.View().Sweeps[sweep].Cells[:1]
	_, err := r.Leader.Repeat(t.Context(), coordinator.RepeatRequest{Of: sweep, Cells: first, Repeats: 2})
	r.Must(err)
	r.RestLong()
	if len(r.Toy.Runs) == runs {
		t.Fatal("the cell was not repeated")
	}
	a, err := r.ToyAnswers().Quota(answer.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
	r.Must(err)
	if a.Trusted {
		t.Errorf("the cap of %s is trusted, although only one other size ran under that torch", a.AllocatorCap.InMiB())
	}
}

func TestANewMatrixIsNotPredictedFromAnotherTorch(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	const axes = `seq_len: [32, 48], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.SweepToy(Matrix{Name: "a", Axes: axes})
	r.GPUs[0].Odd.Torch = NewTorch
	r.RestLong()
	m := Matrix{Name: "b", Axes: "seq_len: [32, 80]"}
	id := r.SweepToy(m)
	view := r.Replica.View()
	for _, cell := range view.Sweeps[id].Cells {
		if c := view.RecordOf(view.Sweeps[id], cell).Cell; c.Torch != NewTorch {
			t.Errorf("%s shares the recordings of the old torch", c)
		}
	}
	r.WantTrusted("under the new torch", LengthsBetween(32, 80, 1))
	if again := r.SubmitToy(m); again != id {
		t.Errorf("the same matrix gives the sweep %s after %s", again, id)
	}
}
