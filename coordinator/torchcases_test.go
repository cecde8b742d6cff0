package coordinator

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCheckRunsAreNotMadeUnderAnotherTorch(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 96]"})
	later := r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [128]"})
	r.gpus[0].Odd.Torch = newTorch
	r.restLong()
	runs := len(r.toy.runs)
	r.removeSweep(later)
	r.restLong()
	if made := len(r.toy.runs) - runs; made > 0 {
		t.Errorf("%d runs were made under the new torch, to test the results of the old one", made)
	}
}

func TestAnswersAreNotTrustedHalfwayThroughANewTorch(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	m := toyMatrix{name: "a", axes: "seq_len: [64, 80, 96]"}
	r.sweepToy(m)
	before, err := r.toyAnswers().quota(quota.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
	r.must(err)
	r.gpus[0].Odd.Torch = newTorch
	r.restLong()
	r.afterCommand = func(registry.Command, registry.View) {
		a, err := r.toyAnswers().quota(quota.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
		r.must(err)
		tensors := r.toy.tensorsIn(proto.Cell{SeqLen: 70, Batch: 1, Torch: newTorch})
		if oldCap := before.AllocatorCap; a.Trusted && a.AllocatorCap <= oldCap {
			t.Fatalf("the cap of %s is trusted, although the tensors have grown to %s", oldCap.InMiB(), tensors.InMiB())
		}
	}
	r.sweepToy(m)
	r.wantTrusted("after it", lengthsBetween(64, 96, 1))
}

func TestARepeatUnderANewTorchVouchesForNoOtherSize(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	sweep := r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 96]"})
	r.gpus[0].Odd.Torch = newTorch
	r.restLong()
	runs := len(r.toy.runs)
	first := r.replica.View().Sweeps[sweep].Cells[:1]
	_, err := r.c.Repeat(t.Context(), RepeatRequest{Of: sweep, Cells: first, Repeats: 2})
	r.must(err)
	r.restLong()
	if len(r.toy.runs) == runs {
		t.Fatal("the cell was not repeated")
	}
	a, err := r.toyAnswers().quota(quota.AllDrivers, facts.Size{SeqLen: 70, Batch: 1})
	r.must(err)
	if a.Trusted {
		t.Errorf("the cap of %s is trusted, although only one other size ran under that torch", a.AllocatorCap.InMiB())
	}
}

func TestANewMatrixIsNotPredictedFromAnotherTorch(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	const axes = `seq_len: [32, 48], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`
	r.sweepToy(toyMatrix{name: "a", axes: axes})
	r.gpus[0].Odd.Torch = newTorch
	r.restLong()
	m := toyMatrix{name: "b", axes: "seq_len: [32, 80]"}
	id := r.sweepToy(m)
	view := r.replica.View()
	for _, cell := range view.Sweeps[id].Cells {
		if c := view.RecordOf(view.Sweeps[id], cell).Cell; c.Torch != newTorch {
			t.Errorf("%s shares the recordings of the old torch", c)
		}
	}
	r.wantTrusted("under the new torch", lengthsBetween(32, 80, 1))
	if again := r.submitToy(m); again != id {
		t.Errorf("the same matrix gives the sweep %s after %s", again, id)
	}
}
