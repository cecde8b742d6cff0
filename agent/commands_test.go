package agent_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

func TestChangedCommandsAreAnnouncedDuringARun(t *testing.T) {
	inFleet(t, func(f *fleet) {
		var isEdited atomic.Bool
		deps := f.deps()
		deps.ListCommands = func() (map[string]string, string) {
			if isEdited.Load() {
				return map[string]string{"fold": "python fold.py"}, "line 3 is wrong"
			}
			return nil, ""
		}
		f.card.run = func(ctx context.Context, _ proto.Task) (probe.Observation, error) {
			<-ctx.Done()
			return probe.Observation{}, context.Cause(ctx)
		}
		a := f.start(deps)
		f.publish(f.task(1, proto.TaskProbe))
		f.wait()

		isEdited.Store(true)
		f.pass(2 * time.Second)
		says := f.says()
		if says.State != proto.AgentBusy || says.Commands["fold"] == "" || says.CommandsRefused != "line 3 is wrong" {
			t.Errorf("says %+v", says)
		}
		a.stop()
	})
}
