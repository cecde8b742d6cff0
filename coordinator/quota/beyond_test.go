package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnAnswerBeyondTheSweepSaysSo(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	for length, isBeyond := range map[int]bool{100: true, 128: false, 300: false, 384: false, 500: true} {
		r := mustRecommend(t, a, question(length, 1))
		warns := r.WarningList().Has(warning.BeyondSweep)
		if (r.BeyondSweep != nil) != isBeyond || warns != isBeyond {
			t.Errorf("length %d: beyond the sweep of %v, with the warnings %q", length, r.BeyondSweep, r.Warnings())
		}
		if isBeyond && *r.Checked != (proto.Checked{Verdict: proto.CheckUntested}) {
			t.Errorf("length %d claims the checks %+v", length, r.Checked)
		}
	}
}
