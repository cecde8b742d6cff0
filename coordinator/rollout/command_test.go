package rollout

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestDueCommand: a standing order sweeps the text that a stack's agents have, once
// they agree.
func TestDueCommand(t *testing.T) {
	source := strings.Replace(standingOrder, `name: "mine:run"`, "command: fold", 1)
	order := &registry.Sweep{ID: "o", Name: "nightly", Origin: proto.OriginMeasured, Source: source}
	x := &expansions{}
	for _, texts := range [][2]string{{"old", "old"}, {"old", "new"}, {"new", "new"}} {
		var agents []proto.AgentInfo
		for _, text := range texts {
			agents = append(agents, proto.AgentInfo{Origin: order.Origin, Stack: proto.Stack{GPU: gpu, Driver: newDriver}, Commands: map[string]string{"fold": text + " {seq_len}"}})
		}
		all := newStacks(order.Origin, agents)
		add, _, err := x.due(registry.New().View(), order, all[0], all)
		if (err == nil) != (texts[0] == texts[1]) || err == nil && add.Cells[0].Workload.Params[proto.ParamCommand] != texts[0]+" {seq_len}" {
			t.Errorf("%v: %+v, %v", texts, add, err)
		}
	}
}
