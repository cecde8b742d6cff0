package inventory

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestStoppedAgentIsRemembered(t *testing.T) {
	l := newLeader()
	agents := agentsOf(proto.OriginMeasured, "580", 0, 2)
	agents[0].MeantToRun = true
	l.audit(agents, nil)
	l.audit(nil, agents)
	listed := List(l.machine.View(), nil, nil, l.now)
	if !listed[0].MeantToRun || listed[1].MeantToRun {
		t.Errorf("%+v", listed)
	}
	if gpus := l.audit(agents, nil); gpus[agents[0].ID].Stopped {
		t.Error("an agent that is back still counts as stopped")
	}
}
