package dispatch

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// TestWindowGrowsWithAgents: many agents have more waiting for them.
func TestWindowGrowsWithAgents(t *testing.T) {
	d, err := New(10, Deps{})
	if err != nil {
		t.Fatal(err)
	}
	pool := stack.Pool(proto.OriginMeasured)
	if n := d.windowOf(pool); n != 10 {
		t.Errorf("a window of %d without agents", n)
	}
	var agents []proto.AgentInfo
	for i := range 25 {
		agents = append(agents, proto.AgentInfo{ID: proto.AgentID(fmt.Sprint(i)), Origin: proto.OriginMeasured, Stack: stack})
	}
	d.noteAgents(agents, time.Time{})
	if n := d.windowOf(pool); n != 100 {
		t.Errorf("a window of %d for 25 agents", n)
	}
	if n := d.windowOf("other"); n != 10 {
		t.Errorf("a window of %d for another pool", n)
	}
}
