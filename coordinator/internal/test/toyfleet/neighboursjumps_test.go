package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepBuckets sweeps a job that jumps after the lengths 32 and 48. From then on, the test fails if a new memory model
// takes the trust from some sizes. It returns those.
func sweepBuckets(t *testing.T) (*Rig, Sizes) {
	r := NewJumpRig(t, Jump{Kind: HasBuckets, At: 16})
	const axes = `seq_len: "32..64 step 2", batch: [1, 2]`
	r.SweepToy(Matrix{Name: "red", Axes: axes, Search: "certify: none, checks: 24"})
	sizes := Sizes{From: 32, To: 48, Step: 1, Batches: []int{1, 2}}
	r.WantTrusted("at first", sizes)

	r.AfterCommand = func(command registry.Command, _ registry.View) {
		if command.SetProgram != nil {
			r.WantTrusted(fmt.Sprint("with the memory model at raft index ", r.Replica.Index), sizes)
		}
	}
	return r, sizes
}

func TestAFewNewCellsTakeNoTrustWhileCheckRunsAreRepeated(t *testing.T) {
	t.Parallel()
	r, sizes := sweepBuckets(t)

	r.SubmitToy(Matrix{Name: "blue", Axes: "seq_len: [39, 41, 51, 62], batch: [1, 2]", Search: "checks: 24"})
	r.SweepToy(Matrix{Name: "green", Axes: "seq_len: [37, 46], batch: [1, 2]", Search: Uncertified, Remeasure: true})
	r.WantTrusted("at rest", sizes)
}

// The first memory model knew nothing of the jump after length 32, and predicted far too little for 34.
func TestMeasuringWhatAReplacedModelPredictedTakesNoTrust(t *testing.T) {
	t.Parallel()
	r, _ := sweepBuckets(t)
	sizes := Sizes{From: 32, To: 40, Step: 4, Batches: []int{1}}

	r.AfterCommand = func(command registry.Command, _ registry.View) {
		if command.TakeResult != nil {
			r.WantTrusted(fmt.Sprint("with the result at raft index ", r.Replica.Index), sizes)
		}
	}
	r.SweepToy(Matrix{Name: "green", Axes: "seq_len: [34, 36], batch: [1, 2]", Search: Uncertified, Remeasure: true})
}
