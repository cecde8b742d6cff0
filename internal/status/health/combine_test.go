package health_test

import (
	"errors"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// combine returns the findings of three coordinators, of which a leads.
func combine(seen map[string][]health.Finding) []health.Finding {
	var views []health.View
	for _, id := range []string{"a", "b", "c"} {
		views = append(views, health.View{ID: id, Findings: seen[id]})
	}
	return health.Combine(views, "a")
}

func TestPathIsBlamedIfOthersReachTheService(t *testing.T) {
	noQueue := []health.Finding{health.QueueFailure(errors.New("connection refused"))}
	expect(t, combine(map[string][]health.Finding{"a": noQueue, "b": noQueue, "c": noQueue}), "failing: NATS is down")
	expect(t, combine(map[string][]health.Finding{"a": noQueue}),
		"failing: coordinator a cannot use NATS, unlike b and c: connection refused; check the network path")
	expect(t, combine(map[string][]health.Finding{"c": noQueue}), "warning: coordinator c cannot use NATS")

	clock := health.StoreFailure("https://s3", "any words", proto.FailureClock)
	expect(t, combine(map[string][]health.Finding{"b": {clock}}), "check NTP")
	full := health.StoreFailure("https://s3", "any words", proto.FailureFull)
	expect(t, combine(map[string][]health.Finding{"a": {full}}), "free some space")
	refused := health.StoreFailure("https://s3", "any words", proto.FailureKey)
	expect(t, combine(map[string][]health.Finding{"b": {refused}}), "check the key")
}

func TestPathIsNotBlamedForWhatOnlyTheLeaderReads(t *testing.T) {
	oneTrace := health.FailedStoreRequest(false, "get trace: InternalError", proto.FailureOther)
	expect(t, combine(map[string][]health.Finding{"a": {oneTrace}}), "failing: the trace store has failed a read of "+
		"the leader, so some cells get no boundaries: get trace: InternalError; see the store's log")
	everything := health.Merge([]health.Finding{health.StoreFailure("https://s3", "no route", ""), oneTrace})
	expect(t, combine(map[string][]health.Finding{"a": everything}), "unlike b and c: no route; check the network path")
}

func TestPathIsNotBlamedForAServerThatIsCutOff(t *testing.T) {
	expect(t, combine(map[string][]health.Finding{"a": {health.SilentQueueServerInUse("nats-2")}}),
		"coordinator a cannot use NATS, unlike b and c: NATS peers do not hear nats-2; check the routes of nats-2")
}

func TestCoordinatorThatOthersReachIsNotDown(t *testing.T) {
	down := health.New(health.CoordinatorDown, "c", "coordinator c is unreachable", "restart it")
	noLeader := health.New(health.NoLeader, "", "the cluster has no leader", "")
	expect(t, combine(map[string][]health.Finding{"a": {down}, "b": {down}, "c": {noLeader}}),
		"warning: coordinator c is running, but a and b cannot reach its raft port; check the network")
	both := []health.View{{ID: "a", Findings: []health.Finding{down}}, {ID: "b", Findings: []health.Finding{down}}}
	expect(t, health.Combine(both, "a"), "coordinator c is unreachable; restart it")
}

func TestAgentsAreReportedBesideOneCutOffCoordinator(t *testing.T) {
	agents := health.Agents([]proto.AgentInfo{{Host: "gpu1", State: proto.AgentQuarantined,
		Cause: proto.StopStore, Reason: "a finished run waits to be delivered: store the trace: refused"}})
	found := combine(map[string][]health.Finding{"a": agents, "b": {health.StoreFailure("https://s3", "refused", "")}})
	if len(found) != 2 {
		t.Errorf("got %v", found)
	}
}

func TestMissingMembers(t *testing.T) {
	all := []string{"a", "b", "c"}
	expect(t, health.MissingMembers(all, []string{"a"}), "1 of 3 configured coordinators, and refuses b and c")
	expect(t, health.MissingMembers(all, []string{"a", "b", "d"}), "")
	expect(t, health.MissingMembers(all, nil), "")
	replacing := []string{"a", "b", "c", "d"}
	expect(t, health.MissingMembers(replacing, all), "")
	expect(t, health.MissingMembers(replacing, []string{"a", "b", "d"}), "")
	expect(t, health.MissingMembers(replacing, []string{"a", "b"}),
		"2 of 3 configured coordinators, and refuses c and d (removed, or not added yet); start 1 of them empty")
}

func TestDifferingTokens(t *testing.T) {
	expect(t, health.DifferingTokens(map[string]string{"a": "1", "b": "1", "c": "1"}), "")
	expect(t, health.DifferingTokens(map[string]string{"a": "1", "b": "2", "c": "1"}),
		"the token file of b differs from that of a and c,")
	expect(t, health.DifferingTokens(map[string]string{"a": "1", "b": "2", "c": "3"}),
		"the token file of a differs from that of b, and from that of c,")
}

func TestUnreadableTokenFileIsNotCalledDifferent(t *testing.T) {
	differing := health.DifferingTokens(map[string]string{"a": "1", "b": "2"})
	refused := health.RefusedTokens("b", "read the token file: open /etc/oomfleet/tokens: permission denied")
	expect(t, health.Merge(differing, []health.Finding{refused}), "permission denied; correct it")
}

func TestClocks(t *testing.T) {
	now := time.Unix(1e9, 0)
	agent := func(host string, behind time.Duration) proto.AgentInfo {
		return proto.AgentInfo{Host: host, SeenUnixMS: now.Add(-behind).UnixMilli()}
	}
	online := []proto.AgentInfo{agent("right", 14*time.Second), agent("slow", 10*time.Minute)}
	expect(t, health.AgentClocks(online, "a", now),
		"the clock on slow differs from that of coordinator a by up to 10 minutes")
	expect(t, health.AgentClocks(online[:1], "a", now), "")
	expect(t, health.OwnClock("a", map[string]time.Duration{"b": -time.Hour, "c": -time.Hour}), "of b and c by 60")
	expect(t, health.OwnClock("a", map[string]time.Duration{"b": time.Hour, "c": time.Second}), "")
}

func TestTwoAgentsWithOneID(t *testing.T) {
	now := time.Unix(1e9, 0)
	var twins health.Twins
	announce := func(host string, sent int64) {
		twins.Note([]proto.AgentInfo{{ID: "gpu-1", Host: host, SeenUnixMS: sent}}, now)
	}
	announce("old", 1)
	announce("new", 2)
	announce("old", 1)
	expect(t, twins.Findings(now), "") // the card has moved, and one list came late
	announce("old", 3)
	expect(t, twins.Findings(now), "several agents have one id, such as gpu-1, on new, old")
	expect(t, twins.Findings(now.Add(2*time.Minute)), "")
}
