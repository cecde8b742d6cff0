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
		got := judgeRule(r, answer.Rule{Rule: ruleWeights, Asks: asks})
		if got.Verdict != want || got.Waste != asks-r.Reserve {
			t.Errorf("%s: got %q and a waste of %s, want %q and %s", asks, got.Verdict, got.Waste, want, asks-r.Reserve)
		}
	}
}

func TestTheReservedPeakIsHeldAgainstTheCap(t *testing.T) {
	for _, kind := range []proto.QuotaKind{proto.QuotaAllocator, proto.QuotaProcess} {
		var r boundary.Finding
		r.QuotaKind = kind
		r.Basis = answer.BasisBoundary
		r.BandsKnown = true
		r.Boundary = 8400 * proto.MiB
		r.Margin = 84 * proto.MiB
		r.Outside = 1570 * proto.MiB
		r.AllocatorCap = 8484 * proto.MiB
		r.Reserve = 10070 * proto.MiB
		if kind == proto.QuotaProcess {
			r.Boundary += r.Outside
		}

		verdicts := map[proto.Bytes]answer.Verdict{
			8000 * proto.MiB: answer.Fails,
			8440 * proto.MiB: answer.NotAssured,
			9334 * proto.MiB: answer.Passes, // below the reserve, which has the context too
		}
		for asks, want := range verdicts {
			got := judgeRule(r, answer.Rule{Rule: ruleReserved, Asks: asks})
			if got.Verdict != want || got.Waste != asks-r.AllocatorCap || got.Against != proto.TargetCap {
				t.Errorf("%s under a quota for the %s: got %+v, want %q", asks, kind, got, want)
			}
		}
	}
}
