package natsq_test

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnAgentThatSignsOffIsToldFromOneThatVanishes(t *testing.T) {
	server := guarded(t, natsserver.Config{SyncLater: true}, map[string]natsq.Grant{"agent": {}})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	connect := func(user string) *natsq.Queue {
		q, err := natsq.Open(t.Context(), server.as(user))
		check(err)
		t.Cleanup(func() { check(q.Close()) })
		return q
	}
	coordinator, agent, began := connect("coordinator"), connect("agent"), time.Now()
	announce := func(id proto.AgentID, ttl time.Duration) {
		check(agent.Announce(t.Context(), proto.AgentInfo{ID: id, Host: "host-of-" + string(id), SeenUnixMS: 1}, ttl))
	}
	for _, id := range []proto.AgentID{"leaves", "returns"} {
		announce(id, time.Hour)
		check(agent.Retire(t.Context(), id))
	}
	check(agent.Retire(t.Context(), "never-announced"))
	announce("returns", time.Second)
	announce("vanishes", time.Second)
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		online, err := coordinator.Agents(t.Context())
		check(err)
		if off := coordinator.SignedOff(); len(off) != 1 || off[0].Host != "host-of-leaves" || off[0].SeenUnixMS < began.UnixMilli() {
			t.Fatalf("signed off: %+v, beside %+v", off, online)
		}
		if len(online) == 0 {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("still online: %+v", online)
		}
	}
}
