//go:build nightly && long

package devfleet

import (
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// TestEachBrokenConnection logs how long each case takes to heal. Run it with -v to see that.
func TestEachBrokenConnection(t *testing.T) {
	t.Parallel()
	var cases []brokenConnection
	for _, from := range []string{theLeader, aFollower, anAgent} {
		for _, to := range []string{toNATS, toS3} {
			for _, how := range []breakage{refused, stalled, denied, answersLost} {
				cases = append(cases, brokenConnection{from: from, to: to, how: how})
			}
		}
	}
	for _, ends := range [][2]string{{theLeader, aFollower}, {theLeader, bothFollowers}, {aFollower, otherFollower}} {
		cases = append(cases,
			brokenConnection{from: ends[0], to: ends[1], how: refused, bothWays: true},
			brokenConnection{from: ends[0], to: ends[1], how: stalled, bothWays: true},
			brokenConnection{from: ends[0], to: ends[1], how: stalled},
			brokenConnection{from: ends[1], to: ends[0], how: stalled},
			brokenConnection{from: ends[0], to: ends[1], how: answersLost},
		)
	}
	breakEach(t, cases)
}

// Fault: NATS is down for five minutes. Then: no coordinator is better off, so the leadership stays.
func TestLeaderStaysWhileNATSIsDownForAll(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Coordinators: 3, Agents: 1, Heartbeat: 2 * time.Second})
	id := w.submitLengths(RecordedDriver, "64,128")
	w.running(1)
	before := len(w.leadersSoFar())
	w.down("queue")
	w.gate.open()
	pause(t.Context(), 5*time.Minute)
	blamesNATS := func(f api.Finding) bool { return f.Kind == health.QueueDown && !f.IsAboutOneCoordinator() }
	w.awaitFindings("NATS is blamed", func(found []api.Finding) bool { return slices.ContainsFunc(found, blamesNATS) })
	w.up("queue")
	report := w.finish(id)
	changes := len(w.leadersSoFar()) - before
	t.Logf("the leader changed %d times", changes)
	if changes > 1 {
		t.Errorf("the leaders were %v", w.leadersSoFar())
	}
	if report.Counts.Certified != report.Counts.Total {
		t.Errorf("%+v", report.Counts)
	}
}
