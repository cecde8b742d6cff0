package coordinator

import (
	"bytes"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cancelAfterOneRun submits a matrix, and cancels it once it has made a run.
func (r *rig) cancelAfterOneRun(matrix toyMatrix) proto.MatrixID {
	id := r.submitToy(matrix)
	for made := len(r.toy.runs); len(r.toy.runs) == made; {
		r.step()
	}
	_, err := r.c.Cancel(r.t.Context(), id)
	r.must(err)
	r.settle()
	return id
}

func (r *rig) countCarried() (count int) {
	for _, record := range r.replica.View().Records.All() {
		count += len(record.Carried)
	}
	return count
}

func TestRunsAreCarriedOnceEveryCoordinatorIsUpgraded(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.must(r.setMember("old", 9))
	r.cancelAfterOneRun(matrix)
	if count := r.countCarried(); count > 0 {
		t.Fatalf("%d runs were carried, which release 0.10.0 cannot read", count)
	}

	r.must(r.setMember("old", registry.NewestCommandVersion()))
	r.cancelAfterOneRun(matrix)
	var snapshot bytes.Buffer
	r.must(r.replica.View().WriteSnapshot(&snapshot))
	restored, err := registry.ReadBackup(&snapshot)
	r.must(err)
	r.must(r.replica.Restore(restored))
	last := r.toy.runs[len(r.toy.runs)-1]
	if got := r.toyCap(last.Cell.SeqLen, 1); got < r.toy.weights {
		t.Errorf("after a restore the cap is %s, and a run had %s of weights", got, r.toy.weights)
	}
}

func TestTheOperatorCanRetireAHighRun(t *testing.T) {
	for name, retire := range map[string]func(*rig, toyMatrix, proto.MatrixID){
		"by removing its sweep": func(r *rig, _ toyMatrix, id proto.MatrixID) {
			r.removeSweep(id)
			r.remeasureAll() // the older results stay out of date, since the job may really have grown
		},
		"with --again": func(r *rig, matrix toyMatrix, _ proto.MatrixID) {
			matrix.again = true
			r.sweepToy(matrix)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, matrix := newGrownRig(t, "seq_len: [64, 68]")
			id := r.cancelAfterOneRun(matrix)
			r.wantRunsCovered()
			r.toy.weights -= 5 * proto.GiB
			retire(r, matrix, id)
			if got := max(r.toyCap(64, 1), r.toyFormula(64, 1)); got > 2*proto.GiB {
				t.Errorf("the job still gets %s", got)
			}
		})
	}
}

func TestARecordCarriesOnlyAFewRuns(t *testing.T) {
	r, matrix := newGrownRig(t, "seq_len: [64, 68]")
	r.toy.noise = func() proto.Bytes { return proto.Bytes(len(r.toy.runs)*7%11) * 40 * proto.MiB }
	for range 30 {
		r.cancelAfterOneRun(matrix)
	}
	r.wantRunsCovered()
	if count := r.countCarried(); count > 16 {
		t.Errorf("two cells carry %d runs, expected at most 16", count)
	}
}

func TestACancelledRecordingRaisesTheReserveByWhatItHeldOutside(t *testing.T) {
	matrix := toyMatrix{name: "rig", axes: "seq_len: [64, 68]", search: uncheckedSearch}
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(matrix)
	reserve := func() proto.Bytes {
		a, err := r.toyAnswers().quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
		r.must(err)
		return a.Reserve
	}
	before := reserve()
	wantRise := func(when string, expected proto.Bytes) {
		t.Helper()
		if got := reserve() - before; got != expected {
			t.Errorf("%s the reserve has risen by %s, expected %s", when, got, expected)
		}
	}

	matrix.axes = "seq_len: [64]"
	matrix.remeasure = true
	r.toy.kernels = func(int) proto.Bytes { return proto.GiB }
	r.cancelAfterOneRun(matrix)
	wantRise("after a run with more kernels", proto.GiB)

	r.toy.kernels = nil
	r.setFirmware(firmware)
	r.cancelAfterOneRun(matrix)
	wantRise("after a run under another firmware", proto.GiB+firmware)

	r.sweepToy(matrix)
	wantRise("with a new result", firmware)
}
