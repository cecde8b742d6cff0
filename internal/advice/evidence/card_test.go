package evidence

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestADesktopDoesNotChangeTheCardsTotal(t *testing.T) {
	const nvml, torch = 32607 * proto.MiB, 32123 * proto.MiB
	for reported, want := range map[proto.Bytes]proto.Bytes{torch: torch, nvml: 32060 * proto.MiB} { // older agents report NVML's
		run := registry.Run{Card: proto.Card{Total: nvml}, Meters: proto.Meters{DeviceTotal: &reported, DeviceFreeBefore: new(30000 * proto.MiB)}}
		s := scope{subject: answer.Subject{GPU: "NVIDIA GeForce RTX 5090"}, facts: summaryOf(&registry.Record{Runs: []registry.Run{run}})}
		if got := s.cardTotal(); got != want {
			t.Errorf("the agent reports %s: %s, want %s", reported, got, want)
		}
	}
}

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

func TestModulesAreKnownOnlyIfTheContextIs(t *testing.T) {
	for context, want := range map[proto.Bytes]proto.Bytes{500 * proto.MiB: 200 * proto.MiB, 0: 0} {
		if got := (outside{most: 700 * proto.MiB, context: context}).translation(proto.QuotaAllocator, proto.QuotaProcess).Modules; got != want {
			t.Errorf("with a context of %s, modules take %s, want %s", context, got, want)
		}
	}
}
