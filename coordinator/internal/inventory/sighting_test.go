package inventory

import (
	"slices"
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
	got := withBaseline(s, proto.Baseline{Context: 2 * usualContext})
	if got.Standing != registry.StandingChanged || got.WasNormal {
		t.Errorf("with another: %+v", got)
	}
}

func TestARestartBetweenTwoAuditsIsNoticed(t *testing.T) {
	l := newLeader()
	online := agentsOf(proto.OriginMeasured, "580", 0, 1)
	online[0].Baseline.Context = usualContext
	l.audit(online, nil)
	l.Tracker = Tracker{} // the leader changes too
	online[0].Baseline.Context = 0
	if got := l.audit(online, nil)[idOf(0)]; !got.Stale {
		t.Errorf("%+v", got)
	}
}

// namedAsDifferent returns the GPUs that answers name because of what a check found.
func (f *fleet) namedAsDifferent() (ids []proto.AgentID) {
	for _, gap := range Describe(f.View).Get(proto.OriginMeasured, "L4", "580").FindCommonGaps() {
		if gap.Reason != proto.UncoveredDiffers {
			continue
		}
		for _, member := range gap.Members {
			ids = append(ids, member.Agent)
		}
	}
	return ids
}

func TestAGPUThatNeededMoreStaysNamedUntilItIsCheckedAgain(t *testing.T) {
	f := newFleet(t, 0, card{}, card{}, card{}, card{boundary: 100 * mib})
	odd := f.Inventory.GPUs[idOf(2)]
	agent := agentOf(odd.Sighting, proto.AgentIdle)
	agent.Stack.Python = "3.14"
	odd.Sighting = newObserver(f.View).sight(agent, true, odd.Seen)
	if got := f.namedAsDifferent(); odd.Readings() != nil || !slices.Equal(got, []proto.AgentID{odd.ID}) {
		t.Errorf("with its check outdated, the named GPUs are %v", got)
	}
	differed := odd.Differed
	f.check(2, card{})
	f.Inventory.GPUs[odd.ID].Differed = differed
	if got := f.namedAsDifferent(); got != nil {
		t.Errorf("after a good check they are %v", got)
	}
}

func TestGrowthIsNamedUntilItIsStoredAsAnIncrease(t *testing.T) {
	grown := card{boundary: 40 * mib}
	f := newFleet(t, 0, card{}, grown, grown)
	if got := f.namedAsDifferent(); got != nil {
		t.Errorf("once all checks have ended, the named GPUs are %v", got)
	}
	slow := f.Inventory.GPUs[idOf(1)]
	slow.Check = &registry.GPUCheck{Stack: slow.Stack, Card: slow.Card}
	if got := f.namedAsDifferent(); !slices.Equal(got, []proto.AgentID{idOf(0)}) {
		t.Errorf("while another check is running they are %v", got)
	}
}
