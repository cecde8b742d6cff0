package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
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
