package answer

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestForRecorded: a run that no fleet knows gets the margins of those that one knows.
func TestForRecorded(t *testing.T) {
	outside := 500 * proto.MiB
	run := Recorded{Boundary: proto.Boundary{Boundary: 1000 * proto.MiB, BandsKnown: true}, Outside: &outside, CardTotal: 24 * proto.GiB}
	got := ForRecorded(run)
	hasAmounts := got.AllocatorCap == 1010*proto.MiB && got.Reserve == (1010+500+16)*proto.MiB
	if !hasAmounts || got.Basis != BasisRecording || !strings.HasPrefix(got.DescribeMargins(), "10 MiB: 1 %") {
		t.Errorf("%+v", got)
	}
	run.Boundary.LayoutSensitive, run.Outside = true, nil
	if got := ForRecorded(run); got.AllocatorCap != 1034*proto.MiB || got.Reserve != 0 {
		t.Errorf("a boundary that moves with addresses: %+v", got)
	}
	run.Probed = true
	run.Boundary.FailBands = []proto.Band{{From: 1008 * proto.MiB, To: 1012 * proto.MiB}}
	if got := ForRecorded(run); got.AllocatorCap != 1016*proto.MiB || got.Basis != BasisBoundary {
		t.Errorf("beside a fail band: %+v", got)
	}
}
