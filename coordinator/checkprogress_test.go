package coordinator

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWhenACheckIsStuck(t *testing.T) {
	start := time.Unix(0, 0)
	busy := proto.AgentInfo{ID: "a", TakesChecks: true, State: proto.AgentBusy}
	for _, c := range []struct {
		state  proto.AgentState
		reason string
		after  time.Duration
		want   string
	}{
		{proto.AgentBusy, "", 20 * time.Minute, ""},
		{proto.AgentBusy, "", 22 * time.Minute, "its agent was busy for over 21m0s"},
		{proto.AgentWaiting, "another process uses the GPU", 50 * time.Second, ""},
		{proto.AgentWaiting, "another process uses the GPU", 70 * time.Second, "its agent is waiting (another process uses the GPU)"},
		{proto.AgentQuarantined, "Xid 79", 70 * time.Second, "its agent is quarantined (Xid 79)"},
	} {
		a, p := busy, checkProgress{proto.Task{TimeoutSeconds: 600}, start, start}
		a.State, a.Reason = c.state, c.reason
		if got := p.whyStuck(a, start.Add(c.after)); got != c.want {
			t.Errorf("%s after %s: %q, want %q", c.state, c.after, got, c.want)
		}
	}
}
