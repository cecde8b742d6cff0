package inventory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// leader audits a real registry.
type leader struct {
	Tracker
	machine *registry.Machine
	entries uint64
	now     time.Time
}

func newLeader() *leader {
	return &leader{machine: registry.New(), now: time.Unix(1_800_000_000, 0).UTC()}
}

func (l *leader) audit(online, signedOff []proto.AgentInfo) map[proto.AgentID]*registry.GPU {
	l.now = l.now.Add(5 * time.Second)
	if update := l.Changes(l.machine.View(), online, signedOff, l.now); len(update.Seen) > 0 {
		l.entries++
		cmd := registry.Command{UpdateInventory: &update}
		cmd.Version = cmd.Needs()
		l.machine.Apply(l.entries, l.now, cmd)
	}
	return l.machine.View().Inventory.GPUs
}

func agentsOf(origin proto.Origin, driver string, from, to int) (agents []proto.AgentInfo) {
	for n := from; n < to; n++ {
		agents = append(agents, proto.AgentInfo{ID: idOf(n), Origin: origin, Stack: proto.Stack{GPU: "L4", Driver: driver}, TakesChecks: true})
	}
	return agents
}

func TestOnlyChangesAreWritten(t *testing.T) {
	l, online := newLeader(), agentsOf(proto.OriginMeasured, "580", 0, 4)
	for i := range 5 {
		online[0].State, online[0].SeenUnixMS, online[0].PID = choose(i%2 == 0, proto.AgentBusy, proto.AgentIdle), int64(i), i
		l.audit(online, nil)
	}
	lastSeen, signedOff := l.now, online[1:2]
	signedOff[0].SeenUnixMS = lastSeen.Add(time.Second).UnixMilli()
	l.audit(online[:1], signedOff)
	l.Tracker = Tracker{}
	l.audit(online[:1], signedOff)
	l.audit(online[:1], nil)
	var got []string
	for _, a := range List(l.machine.View(), online[:1], nil, l.now)[1:] {
		got = append(got, fmt.Sprint(a.State, " ", a.Missing, " ", time.UnixMilli(a.SeenUnixMS).Sub(lastSeen)))
	}
	// One signed off, and two vanished.
	const want = "offline false 1s, offline true 0s, offline true 0s"
	if l.entries != 2 || strings.Join(got, ", ") != want {
		t.Errorf("%d entries, and %q; want 2, and %q", l.entries, got, want)
	}
	if gpus := l.audit(online, nil); gpus[idOf(2)].Missing || !gpus[idOf(2)].Online {
		t.Errorf("after its return: %+v", gpus[idOf(2)])
	}
}

func TestPodsDoNotPileUp(t *testing.T) {
	l := newLeader()
	var pod []proto.AgentInfo
	for n := range 50 {
		pod = agentsOf(proto.OriginMeasured, choose(n < 40, "575", "580"), 0, 1)
		pod[0].Host = fmt.Sprint("pod-", n)
		l.audit(pod, nil)
		l.audit(nil, nil)
	}
	if gpus := l.audit(nil, nil); len(gpus) != 1 || gpus[idOf(0)].Host != "pod-49" || gpus[idOf(0)].Stack.Driver != "580" {
		t.Fatalf("50 pods on one card left %d entries: %+v", len(gpus), gpus[idOf(0)])
	}
	var signedOff []proto.AgentInfo
	for n := 1; n <= 50; n++ {
		pod = agentsOf(proto.OriginSimulated, "580-virtual", n, n+1)
		l.audit(pod, signedOff)
		pod[0].SeenUnixMS = l.now.UnixMilli()
		signedOff = append(signedOff, pod...)
	}
	l.audit(nil, signedOff)
	entries := l.entries
	if gpus := l.audit(nil, signedOff); len(gpus) != 1+maxOfflineVirtual || gpus[idOf(50)] == nil || l.entries != entries {
		t.Errorf("50 virtual GPUs left %d entries, and %d more writes", len(gpus)-1, l.entries-entries)
	}
}

func TestTheLimitOnOfflineGPUsKeepsEveryDriver(t *testing.T) {
	l := newLeader()
	l.audit(agentsOf(proto.OriginMeasured, "550", 0, 1), nil)
	l.audit(agentsOf(proto.OriginMeasured, "580", 1, 11), nil)
	many := agentsOf(proto.OriginMeasured, "580", 11, 11+maxOffline+5)
	if gpus := l.audit(many, nil); len(gpus) != 11+len(many) {
		t.Fatalf("online GPUs were dropped: %d are left", len(gpus))
	}
	if gpus := l.audit(nil, nil); len(gpus) != 1+maxOffline || gpus[idOf(0)] == nil || gpus[idOf(10)] != nil {
		t.Errorf("%d GPUs are left; the oldest of each driver: %v, %v", len(gpus), gpus[idOf(0)], gpus[idOf(10)])
	}
}

func TestAbsurdAnnouncementsAreNotStored(t *testing.T) {
	online := agentsOf(proto.OriginMeasured, "580", 0, 2)
	online[0].Host, online[1].Stack.GPU = strings.Repeat("x", 1<<20), ""
	if l := newLeader(); len(l.audit(online, nil)) > 0 || l.entries > 0 {
		t.Errorf("%d entries were written", l.entries)
	}
}

func TestOldRunsFillTheInventoryAsOfTheNewest(t *testing.T) {
	f := newFleet(t, 7, card{torch: "2.10"})
	for _, r := range f.Records.All() {
		newer := r.Runs[0]
		newer.Stack.Driver, newer.Index, newer.AppliedTime = "590", 99, time.Unix(99, 0)
		r.Runs = append([]registry.Run{newer}, r.Runs...)
	}
	var tracker Tracker
	for range 2 { // the first is not committed
		seen := tracker.Changes(f.View, nil, nil, time.Unix(100, 0)).Seen
		if len(seen) != 1 || seen[0].ID != idOf(7) || seen[0].Stack.Driver != "590" || seen[0].Online || seen[0].Missing {
			t.Fatalf("%+v", seen)
		}
	}
}

func TestGPUsOfOldRunsAreListedBeforeTheyAreStored(t *testing.T) {
	old := newFleet(t, 7, card{torch: "2.10"}).View
	old.Inventory = registry.Inventory{}
	now := time.Unix(100, 0)
	for _, r := range old.Records.All() {
		for i := range r.Runs {
			r.Runs[i].AppliedTime = now
		}
	}
	listed := List(old, nil, nil, now)
	if len(listed) != 1 || listed[0].ID != idOf(7) || listed[0].State != proto.AgentOffline {
		t.Fatalf("without an agent: %+v", listed)
	}
	listed = List(old, agentsOf(proto.OriginMeasured, "590", 7, 8), nil, now)
	if len(listed) != 1 || listed[0].Stack.Driver != "590" {
		t.Errorf("with its agent online: %+v", listed)
	}
}
