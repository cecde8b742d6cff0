package node

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestASimulatedCardKeepsItsIDUnderANewDriver(t *testing.T) {
	const next = sim.Driver + sim.SyntheticSuffix
	fleet := &config.Fleet{Simulated: []config.SimulatedDriver{{Driver: sim.Driver}, {Driver: next}}}
	start := func(folder, driver string) string {
		cfg, _, err := proberConfig(t.Context(), fleet, AgentOptions{WorkDir: folder, Sim: true, SimDriver: driver}, nil)
		if err != nil {
			t.Fatal(err)
		}
		card, err := sim.ParseFlags(cfg.Command[3:])
		if err != nil || card.Driver != driver {
			t.Fatal(card, err)
		}
		return card.UUID()
	}
	folder := t.TempDir()
	first := start(folder, sim.Driver)
	if upgraded, other := start(folder, next), start(t.TempDir(), next); first != (sim.Config{}).UUID() || upgraded != first || other == first {
		t.Errorf("the card is %s, then %s, and that of another folder is %s", first, upgraded, other)
	}
}
