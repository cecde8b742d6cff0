package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

// bumpAt is a job that takes far more memory at one length.
type bumpAt int

func (length bumpAt) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	if size.SeqLen == int(length) {
		return size, 400 * proto.MiB
	}
	return size, 0
}

func TestRemeasureFindsANewTorchsBumpAlthoughNoMatrixIsListed(t *testing.T) {
	t.Parallel()
	const length = 51
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "policy", Axes: "seq_len: [32, 80]", More: WithPolicy})
	r.SweepToy(Matrix{Name: "plain", Axes: "seq_len: [44, 51]"})
	r.Toy.Shape = bumpAt(length)
	r.ChangeAll(WithNewTorch)
	r.RestLong()
	r.WantBehind("")

	r.StartRemeasure(coordinator.SubmitRequest{})
	r.RestLong()
	tensors := r.Toy.TensorsIn(proto.Cell{SeqLen: length, Batch: 1, Torch: NewTorch})
	if a := r.askToy(sim.Driver, length); !a.Trusted || a.AllocatorCap < tensors {
		t.Errorf("the cap is %s, for tensors of %s: %v", a.AllocatorCap.InMiB(), tensors.InMiB(), a.Reasons)
	}
	r.WantQuietNight()
}
