package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
)

func TestAnAnswerBeyondTheSweepSaysSo(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	for length, isBeyond := range map[int]bool{100: true, 128: false, 300: false, 384: false, 500: true} {
		r := mustRecommend(t, a, question(length, 1))
		warns := r.WarningList().Has(warning.BeyondSweep)
		if warns != isBeyond {
			t.Errorf("length %d has the warnings %q", length, r.Warnings())
		}
	}
}
