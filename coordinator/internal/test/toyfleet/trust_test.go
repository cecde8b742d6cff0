package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// pinToy pins today's formula, and returns the function that reads its warnings at a size.
func (r *Rig) pinToy() func(length, batch int) warning.List {
	revision := r.ToyAnswers().Caps(sim.Driver)[0].Revision
	return func(length, batch int) warning.List {
		r.T.Helper()
		a := r.ToyAnswers()
		q := a.Query(sim.Driver)
		q.Revision = revision
		caps := a.Book.Read(q).Set.Target(proto.TargetCap)
		piece, isFound := PieceAt(caps, facts.Size{SeqLen: length, Batch: batch})
		if !isFound {
			r.T.Fatalf("the pin has no piece for length %d at batch %d", length, batch)
		}
		return formulaset.Warnings(piece)
	}
}

func TestAPinIsNotTrustedAboveASizeThatFilledTheCard(t *testing.T) {
	r := NewToyRig(t, SameDriver(2)...)
	r.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [40, 80], batch: [1, 4]"})
	warningsAt := r.pinToy()
	if got := warningsAt(61, 2); !got.Trusted() {
		t.Fatalf("a fresh pin has the warnings %v", got)
	}

	r.Toy.Weights = 200 * proto.GiB
	r.SweepToy(Matrix{Name: "oversized", Axes: "seq_len: [61], batch: [1]"})
	for batch := 1; batch <= 3; batch++ {
		if got := warningsAt(61, batch); !got.Has(warning.Missed) {
			t.Errorf("at batch %d the pin has the warnings %v, expected %s", batch, got, warning.Missed)
		}
	}
}

func TestAPinIsOutOfDateUntilTheJobIsMeasuredUnderNewFirmware(t *testing.T) {
	matrix := Matrix{Name: "usual", Axes: "seq_len: [40, 60, 80]"}
	r := NewToyRig(t, SameDriver(2)...)
	r.SweepToy(matrix)
	warningsAt := r.pinToy()

	r.setFirmware(-100 * proto.MiB)
	if got := warningsAt(50, 1); !got.Has(warning.OutOfDate) {
		t.Errorf("the pin has the warnings %v, expected %s", got, warning.OutOfDate)
	}

	matrix.Remeasure = true
	r.SweepToy(matrix)
	if got := warningsAt(50, 1); !got.Trusted() {
		t.Errorf("the pin is still enough, but has the warnings %v", got)
	}
}

func TestPackedInputsAreTrustedOnlyAtSweptBatchSizes(t *testing.T) {
	r := NewToyRig(t, SameDriver(2)...)
	r.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [40, 60, 80], batch: [1, 2, 4]"})
	question := answer.Question{
		Subject: answer.Subject{Workload: Workload, Driver: sim.Driver},
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
	// 160 tokens hold at most four inputs of length 40, and 200 hold five.
	for tokens, isTrusted := range map[int]bool{160: true, 200: false} {
		a, err := r.FullAdviser().Answer(
			answer.Job{Question: question, Lengths: answer.Lengths{40, 60, 80}, Loop: answer.Loop{MaxTokens: tokens}})
		r.Must(err)
		if a.Trusted != isTrusted || a.WarningList().Has(warning.BeyondSweep) == isTrusted {
			t.Errorf("with %d tokens, trusted is %t for the reasons %v", tokens, a.Trusted, a.Reasons)
		}
	}
}
