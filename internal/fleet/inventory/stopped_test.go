package inventory

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestStoppedAgentIsRememberedOnceAllCoordinatorsCanStoreThat(t *testing.T) {
	for _, version := range []int{10, 11} {
		l := newLeader()
		l.entries++
		member := registry.Member{ID: "a", API: "http://a", CommandVersion: version}
		l.machine.Apply(l.entries, l.now, registry.Command{Version: 1, SetMember: &registry.SetMember{Member: member}})
		agents := agentsOf(proto.OriginMeasured, "580", 0, 2)
		agents[0].MeantToRun = true
		l.audit(agents, nil)
		update := l.Changes(l.machine.View(), nil, agents, l.now)
		if needs := (registry.Command{UpdateInventory: &update}).Needs(); (needs == 11) != (version == 11) {
			t.Errorf("with a coordinator of version %d, the sign-offs need version %d", version, needs)
		}
		l.audit(nil, agents)
		listed := List(l.machine.View(), nil, nil, l.now)
		if listed[0].MeantToRun != (version == 11) || listed[1].MeantToRun {
			t.Errorf("version %d: %+v", version, listed)
		}
		if gpus := l.audit(agents, nil); gpus[agents[0].ID].Stopped {
			t.Error("an agent that is back still counts as stopped")
		}
	}
}
