package inventory

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestABaselineIsStaleUntilARestartedAgentMeasuresIt(t *testing.T) {
	l := newLeader()
	online := agentsOf(proto.OriginMeasured, "580", 0, 1)
	announce := func(context proto.Bytes) registry.Sighting {
		online[0].Baseline.Context = context
		return l.audit(online, nil)[idOf(0)].Sighting
	}
	announce(usualContext)
	l.audit(nil, nil)
	if got := announce(0); !got.Stale || got.Baseline.Context != usualContext {
		t.Errorf("after a restart on a busy GPU: %+v", got)
	}
	if got := announce(usualContext + mib); got.Stale || got.Baseline.Context != usualContext {
		t.Errorf("once it has measured about the same: %+v", got)
	}
	online[0].Stack.Driver = "590"
	if got := announce(0); !got.Stale || !got.Inherited {
		t.Errorf("under a new driver: %+v", got)
	}
}

func TestAGPUThatHasChangedIsJudgedAnew(t *testing.T) {
	s := registry.Sighting{Standing: registry.StandingNormal, WasNormal: true}
	s.Baseline.Context = usualContext
	if got := withBaseline(s, s.Baseline); got != s {
		t.Errorf("with the same baseline: %+v", got)
	}
	if got := withBaseline(s, proto.Baseline{Context: 2 * usualContext}); got.Standing != "" || got.WasNormal {
		t.Errorf("with another: %+v", got)
	}
}
