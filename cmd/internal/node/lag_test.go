package node

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
)

func TestLaggingCoordinatorIsAFinding(t *testing.T) {
	lagging := map[string]time.Duration{}
	check := newLagCheck(func() map[string]time.Duration { return lagging })
	if found := check(t.Context()).Findings; len(found) != 0 {
		t.Errorf("without lag: %v", found)
	}
	lagging["c"] = 95*time.Second + time.Millisecond
	const want = "coordinator c answers, but has not caught up with the leader for 1m35s; " +
		"restart it if this lasts for minutes"
	found := check(t.Context()).Findings
	if len(found) != 1 || found[0].Kind != health.CoordinatorBehind || found[0].String() != want {
		t.Errorf("got %v", found)
	}
}
