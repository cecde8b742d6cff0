package evidence

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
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
