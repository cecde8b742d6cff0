package toyfleet

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cancelAfterOneRun submits a matrix, and cancels it once it has made a run.
func (r *Rig) cancelAfterOneRun(matrix Matrix) proto.MatrixID {
	id := r.SubmitToy(matrix)
	for made := len(r.Toy.Runs); len(r.Toy.Runs) == made; {
		r.Step()
	}
	_, err := r.Leader.Cancel(r.T.Context(), id)
	r.Must(err)
	r.Settle()
	return id
}

func (r *Rig) countCarried() (count int) {
	for _, record := range r.Replica.View().Records.All() {
		count += len(record.Carried)
	}
	return count
}

func TestCarriedRunsSurviveARestore(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.cancelAfterOneRun(matrix)
	var snapshot bytes.Buffer
	r.Must(r.Replica.View().WriteSnapshot(&snapshot))
	restored, err := registry.ReadBackup(&snapshot)
	r.Must(err)
	r.Must(r.Replica.Restore(restored))
	last := r.Toy.Runs[len(r.Toy.Runs)-1]
	if got := r.toyCap(last.Cell.SeqLen, 1); got < r.Toy.Weights {
		t.Errorf("after a restore the cap is %s, and a run had %s of weights", got, r.Toy.Weights)
	}
}

func TestTheOperatorCanRetireAHighRun(t *testing.T) {
	for name, retire := range map[string]func(*Rig, Matrix, proto.MatrixID){
		"by removing its sweep": func(r *Rig, _ Matrix, id proto.MatrixID) {
			r.RemoveSweep(id)
			r.remeasureAll() // the older results stay out of date, since the job may really have grown
		},
		"with --again": func(r *Rig, matrix Matrix, _ proto.MatrixID) {
			matrix.Again = true
			r.SweepToy(matrix)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, matrix := newGrownRig(t, "seq_len: [64, 68]")
			id := r.cancelAfterOneRun(matrix)
			r.wantRunsCovered()
			r.Toy.Weights -= 5 * proto.GiB
			retire(r, matrix, id)
			if got := max(r.toyCap(64, 1), r.toyFormula(64, 1)); got > 2*proto.GiB {
				t.Errorf("the job still gets %s", got)
			}
		})
	}
}

func TestARecordCarriesOnlyAFewRuns(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(len(r.Toy.Runs)*7%11) * 40 * proto.MiB }
	for range 30 {
		r.cancelAfterOneRun(matrix)
	}
	r.wantRunsCovered()
	if count := r.countCarried(); count > 16 {
		t.Errorf("two cells carry %d runs, expected at most 16", count)
	}
}

func TestACancelledRecordingRaisesTheReserveByWhatItHeldOutside(t *testing.T) {
	matrix := Matrix{Name: "rig", Axes: "seq_len: [64, 68]", Search: uncheckedSearch}
	r := NewToyRig(t, SameDriver(2)...)
	r.SweepToy(matrix)
	reserve := func() proto.Bytes {
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
		r.Must(err)
		return a.Reserve
	}
	before := reserve()
	wantRise := func(when string, expected proto.Bytes) {
		t.Helper()
		if got := reserve() - before; got != expected {
			t.Errorf("%s the reserve has risen by %s, expected %s", when, got, expected)
		}
	}

	matrix.Axes = "seq_len: [64]"
	matrix.Remeasure = true
	r.Toy.kernels = func(int) proto.Bytes { return proto.GiB }
	r.cancelAfterOneRun(matrix)
	wantRise("after a run with more kernels", proto.GiB)

	r.Toy.kernels = nil
	r.setFirmware(Firmware)
	r.cancelAfterOneRun(matrix)
	wantRise("after a run under another firmware", proto.GiB+Firmware)

	r.SweepToy(matrix)
	wantRise("with a new result", Firmware)
}

func TestCancellingKeepsTheNoiseThatLowTestRunsHaveShown(t *testing.T) {
	for _, kind := range proto.QuotaKinds() {
		t.Run(string(kind), func(t *testing.T) {
			r := NewToyRig(t, SameDriver(2)...)
			quota := fmt.Sprintf("quota: {kind: %s}", kind)
			matrix := Matrix{Name: "rig", Axes: "seq_len: [64, 68]", Search: "checks: 0", More: quota}
			r.SweepToy(matrix)
			steady := r.toyCap(64, 1)

			// Both sizes are recorded as before, and then their first test runs take less.
			matrix.Remeasure = true
			id := r.SubmitToy(matrix)
			for _, weights := range []proto.Bytes{r.Toy.Weights, r.Toy.Weights - 200*proto.MiB} {
				r.Toy.Weights = weights
				for made := len(r.Toy.Runs); len(r.Toy.Runs) < made+2; {
					r.Step()
				}
			}
			r.Step()
			noisy := r.toyCap(64, 1)
			if noisy <= steady {
				t.Fatalf("the cap has gone from %s to %s, expected a margin for noise", steady, noisy)
			}

			_, err := r.Leader.Cancel(t.Context(), id)
			r.Must(err)
			r.Settle()
			if got := r.toyCap(64, 1); got < noisy {
				t.Errorf("cancelling has lowered the cap from %s to %s", noisy, got)
			}
		})
	}
}
