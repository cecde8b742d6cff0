package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestANoisyJobMakesNoGPUDiffer(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(3)...)
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(31)) * MostNoise / 30 }
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 68, 72, 76]"})
	for range 3 {
		r.check()
		for _, gpu := range r.known() {
			if gpu.Check.Verdict != proto.GPUGood {
				t.Fatalf("%s is %s: %s", gpu.ID, gpu.Check.Verdict, gpu.Check.Why)
			}
		}
	}
}
