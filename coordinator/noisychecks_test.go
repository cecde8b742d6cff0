package coordinator

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestANoisyJobMakesNoGPUDiffer(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sameDriver(3)...)
	r.toy.noise = func() proto.Bytes { return proto.Bytes(r.random.IntN(31)) * oracleNoise / 30 }
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 68, 72, 76]"})
	for range 3 {
		r.check()
		for _, gpu := range r.known() {
			if gpu.Check.Verdict != proto.GPUGood {
				t.Fatalf("%s is %s: %s", gpu.ID, gpu.Check.Verdict, gpu.Check.Why)
			}
		}
	}
}
