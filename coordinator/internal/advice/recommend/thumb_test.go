package recommend

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func TestARuleOfThumbIsHeldAgainstTheWholeProcess(t *testing.T) {
	var r boundary.Finding
	r.QuotaKind = proto.QuotaAllocator
	r.Basis = answer.BasisBoundary
	r.BandsKnown = true
	r.Boundary = 8400 * proto.MiB
	r.Margin = 84 * proto.MiB
	r.Outside = 1570 * proto.MiB
	r.Reserve = 10070 * proto.MiB
	verdicts := map[proto.Bytes]answer.Verdict{
		9334 * proto.MiB:  answer.Fails, // above the cap, but without room for the context
		10000 * proto.MiB: answer.NotAssured,
		10070 * proto.MiB: answer.Passes,
	}
	for asks, want := range verdicts {
		got := judgeRule(r, answer.Rule{Asks: asks})
		if got.Verdict != want || got.Waste != asks-r.Reserve {
			t.Errorf("%s: got %q and a waste of %s, want %q and %s", asks, got.Verdict, got.Waste, want, asks-r.Reserve)
		}
	}
}
