package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAFormulaIsFittedAfterTheCheckRunsOfAnotherKindOfQuota(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(8)...)
	r.SweepToy(Matrix{Name: "caps", Axes: "seq_len: [40, 80]"})
	r.SweepToy(Matrix{Name: "processes", Axes: "seq_len: [40, 80], batch: [2, 4]", More: "quota: {kind: process}"})
	view := r.Replica.View()
	var lastCheck uint64
	for _, record := range view.Records.All() {
		if record.IsCheck() && record.Cell.QuotaKind == proto.QuotaProcess {
			lastCheck = max(lastCheck, record.Settled.Index)
		}
	}
	if lastCheck == 0 || len(view.Coefficients) != 2 {
		t.Fatalf("there are %d formulas, and the last check run has the index %d", len(view.Coefficients), lastCheck)
	}
	for key, set := range view.Coefficients {
		if fitted := set.LastFitted(); fitted < lastCheck {
			t.Errorf("the %s formula was fitted at %d, and a check run ended at %d", key.QuotaKind, fitted, lastCheck)
		}
	}
}

// The coarse cells fail under 1 GiB and pass under 2 GiB, with more tensors than the failed quota had room for.
func TestACoarseSweepOfAnotherKindRaisesNoCapNearby(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(2)...)
	r.SweepToy(Matrix{Name: "caps", Axes: "seq_len: [40, 100, 160]"})
	before := r.toyCap(50, 1)
	r.SweepToy(Matrix{Name: "processes", Axes: "seq_len: [70, 130]", More: "quota: {kind: process, step: 1GiB}"})
	if got := r.toyCap(50, 1); got > before {
		t.Errorf("the cap has risen from %s to %s", before, got)
	}
	if got := r.toyFormula(50, 1); got > before+registry.Tolerance {
		t.Errorf("the formula gives %s, and the cap was %s", got, before)
	}
	r.wantRunsCovered()
}
