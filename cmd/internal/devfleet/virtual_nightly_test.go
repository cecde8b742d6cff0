//go:build nightly && long

package devfleet

import "testing"

// One length is near the card's limit, and the other beyond it.
func TestSweepToTheLimitOfAVirtualRTX5090(t *testing.T) {
	report, code := sweepOnVirtualRTX5090(t, "axes: {seq_len: [844, 880], batch: 1, driver: installed}", 880)
	if code != 3 || report.Counts.Total != 2 || report.Counts.Certified != 1 {
		t.Errorf("exit code %d with %+v, want 3 for the cell that does not fit", code, report.Counts)
	}
}
