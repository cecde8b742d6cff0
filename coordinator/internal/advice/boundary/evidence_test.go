package boundary

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnAllowanceIsThousandthsOfTheNeed(t *testing.T) {
	var most int64
	for name, allowance := range workloads.Allowances() {
		for workload, perMille := range allowance.PerMille {
			most = max(most, perMille)
			want := proto.Bytes(perMille) * 10 * proto.MiB
			if got := findAllowance(workload, cards.Card{Name: name}, 10000*proto.MiB)[name].Bytes; got != want {
				t.Errorf("%s on %s: 10000 MiB get %s more, want %s", workload, name, got, want)
			}
		}
	}
	if most == 0 {
		t.Error("no card has an allowance, so this test shows nothing")
	}
}

func emptyQuery(kind proto.QuotaKind) *Query {
	known := &facts.Knowledge{Settings: facts.Settings{Kind: kind}}
	return &Query{Finder: &Finder{Situation: parts.Situation{Knowledge: known}}}
}

func TestModulesAreKnownOnlyIfTheContextIs(t *testing.T) {
	for context, want := range map[proto.Bytes]proto.Bytes{500 * proto.MiB: 200 * proto.MiB, 0: 0} {
		q := emptyQuery(proto.QuotaProcess)
		q.Outside = facts.Outside{Most: 700 * proto.MiB, Context: context, Newest: &facts.Recording{}}
		if got := q.citeTranslation(Finding{}, proto.QuotaAllocator).Translation.Modules; got != want {
			t.Errorf("with a context of %s, modules take %s, want %s", context, got, want)
		}
	}
}

func TestAWideBoundHasARemark(t *testing.T) {
	curve := Formula{Coefficients: &proto.Coefficients{}, Fit: &facts.Fit{}}
	for mib, remarks := range map[proto.Bytes]int{22000: 0, 22002: 1} {
		f := emptyQuery(proto.QuotaAllocator).useBound(curve,
			fit.Quota{Expected: 20000 << 20, Bytes: int64(mib * proto.MiB)})
		if len(f.Warnings) != remarks {
			t.Errorf("%d MiB: %q", mib, f.Warnings.Messages())
		}
	}
}
