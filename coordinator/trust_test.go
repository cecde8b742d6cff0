package coordinator

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// pinToy pins today's formula, and returns the function that reads its warnings at a size.
func (r *rig) pinToy() func(length, batch int) warning.List {
	revision := r.toyAnswers().caps(sim.Driver)[0].Revision
	return func(length, batch int) warning.List {
		r.t.Helper()
		a := r.toyAnswers()
		q := a.query(sim.Driver)
		q.Revision = revision
		caps := a.book.Read(q).Set.Target(proto.TargetCap)
		piece, isFound := pieceAt(caps, facts.Size{SeqLen: length, Batch: batch})
		if !isFound {
			r.t.Fatalf("the pin has no piece for length %d at batch %d", length, batch)
		}
		return formulaset.Warnings(piece)
	}
}

func TestAPinIsNotTrustedAboveASizeThatFilledTheCard(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(toyMatrix{name: "usual", axes: "seq_len: [40, 80], batch: [1, 4]"})
	warningsAt := r.pinToy()
	if got := warningsAt(61, 2); !got.Trusted() {
		t.Fatalf("a fresh pin has the warnings %v", got)
	}

	r.toy.weights = 200 * proto.GiB
	r.sweepToy(toyMatrix{name: "oversized", axes: "seq_len: [61], batch: [1]"})
	for batch := 1; batch <= 3; batch++ {
		if got := warningsAt(61, batch); !got.Has(warning.Missed) {
			t.Errorf("at batch %d the pin has the warnings %v, expected %s", batch, got, warning.Missed)
		}
	}
}

func TestAPinIsOutOfDateUntilTheJobIsMeasuredUnderNewFirmware(t *testing.T) {
	matrix := toyMatrix{name: "usual", axes: "seq_len: [40, 60, 80]"}
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(matrix)
	warningsAt := r.pinToy()

	r.setFirmware(-100 * proto.MiB)
	if got := warningsAt(50, 1); !got.Has(warning.OutOfDate) {
		t.Errorf("the pin has the warnings %v, expected %s", got, warning.OutOfDate)
	}

	matrix.remeasure = true
	r.sweepToy(matrix)
	if got := warningsAt(50, 1); !got.Trusted() {
		t.Errorf("the pin is still enough, but has the warnings %v", got)
	}
}

func TestPackedInputsAreTrustedOnlyAtSweptBatchSizes(t *testing.T) {
	r := newToyRig(t, sameDriver(2)...)
	r.sweepToy(toyMatrix{name: "usual", axes: "seq_len: [40, 60, 80], batch: [1, 2, 4]"})
	question := quota.Question{
		Subject: quota.Subject{Workload: toyWorkload, Driver: sim.Driver},
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
	// 160 tokens hold at most four inputs of length 40, and 200 hold five.
	for tokens, isTrusted := range map[int]bool{160: true, 200: false} {
		a, err := r.fullAdviser().ForLoop(question, quota.Lengths{40, 60, 80}, quota.Loop{MaxTokens: tokens})
		r.must(err)
		if a.Trusted != isTrusted || a.WarningList().Has(warning.BeyondSweep) == isTrusted {
			t.Errorf("with %d tokens, trusted is %t for the reasons %v", tokens, a.Trusted, a.Reasons)
		}
	}
}
