package facts

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestADesktopDoesNotChangeTheCardsTotal(t *testing.T) {
	const nvml, torch = 32607 * proto.MiB, 32123 * proto.MiB
	// Older agents report NVML's total.
	for reported, want := range map[proto.Bytes]proto.Bytes{torch: torch, nvml: 32060 * proto.MiB} {
		meters := proto.Meters{DeviceTotal: &reported, DeviceFreeBefore: new(30000 * proto.MiB)}
		cell := Read(&registry.Record{Runs: []registry.Run{{
			Outcome: proto.OutcomePass,
			Card:    proto.Card{Total: nvml},
			Meters:  meters,
		}}})
		if got := cell.summarize().Card.Total("NVIDIA GeForce RTX 5090"); got != want {
			t.Errorf("the agent reports %s: %s, want %s", reported, got, want)
		}
	}
}
