//go:build long

package devfleet

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The ends of a connection, by what they are when it breaks.
const (
	theLeader     = "leader"
	aFollower     = "follower"
	otherFollower = "other follower"
	bothFollowers = "both followers"
	anAgent       = "agent"
	toNATS        = "NATS"
	toS3          = "S3"
)

// brokenConnection is one case. Between coordinators, bothWays also breaks the connections that the other end opens.
type brokenConnection struct {
	from, to string
	how      breakage
	bothWays bool
}

func (c brokenConnection) String() string {
	if c.bothWays {
		return fmt.Sprintf("%s and %s, %s", c.from, c.to, c.how)
	}
	return fmt.Sprintf("%s to %s, %s", c.from, c.to, c.how)
}

// healing is how long each step of a case took.
type healing struct {
	// named and finished count from the break, and cleared from the mending.
	named, finished, cleared time.Duration
	slowestAnswer            time.Duration
	leaders                  string
}

func (h healing) String() string {
	const form = "named after %.0f s, finished after %.0f s, cleared after %.0f s, slowest answer %.1f s, led by %s"
	return fmt.Sprintf(form,
		h.named.Seconds(), h.finished.Seconds(), h.cleared.Seconds(), h.slowestAnswer.Seconds(), h.leaders)
}

// TestSomeBrokenConnections has a few cases of TestEachBrokenConnection, which runs at night.
//
// Fault: one connection of a process that stays up. Then: the sweep finishes by itself, clients get answers, and a
// finding names the connection until it is mended.
func TestSomeBrokenConnections(t *testing.T) {
	t.Parallel()
	breakEach(t, []brokenConnection{
		{from: theLeader, to: toNATS, how: refused},
		{from: anAgent, to: toS3, how: denied},
		{from: theLeader, to: aFollower, how: stalled},
	})
}

// breakEach gives each case a fleet of its own. A first fleet, in which nothing breaks, has the right results.
func breakEach(t *testing.T, cases []brokenConnection) {
	var calm proto.Report
	t.Run("undisturbed", func(t *testing.T) {
		w, _, id := startSweepBehindRelays(t)
		began := time.Now()
		calm = w.finish(id)
		t.Logf("undisturbed: sweep finished after %.0f s", time.Since(began).Seconds())
	})
	for _, c := range cases {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			t.Logf("%s: %s", c, c.try(t, calm))
		})
	}
}

// startSweepBehindRelays starts a fleet in which each connection can be broken. It returns when each of its two
// agents waits at the gate with a recording.
func startSweepBehindRelays(t *testing.T) (*world, *network, proto.MatrixID) {
	const defaultLease = 30 * time.Second
	relays := newNetwork(t)
	// With a shorter heartbeat, a busy machine causes elections, which can heal a case by luck.
	w := start(t, Config{Coordinators: 3, Agents: 2, Lease: defaultLease, Heartbeat: 2 * time.Second,
		Drivers: []config.SimulatedDriver{{Driver: RecordedDriver}}, ConfigOf: routed(t, relays.via)})
	id := w.submitLengths(RecordedDriver, "64,128")
	w.running(w.cfg.Agents)
	return w, relays, id
}

// try breaks the connection in mid-sweep, and mends it when the sweep has finished.
func (c brokenConnection) try(t *testing.T, calm proto.Report) (took healing) {
	w, relays, id := startSweepBehindRelays(t)
	processes := w.processesByRole()
	stopPolling := w.pollProgress(id)
	defer stopPolling()

	mend := c.apply(relays, processes)
	defer mend()
	broken := time.Now()
	w.gate.open()
	client := w.client()
	w.awaitFindings("the sweep finishes, and a finding names the connection", func(found []api.Finding) bool {
		isNamed := slices.ContainsFunc(found, func(f api.Finding) bool { return c.isNamedBy(f, processes) })
		if took.named == 0 && isNamed {
			took.named = time.Since(broken)
		}
		progress, err := client.Progress(t.Context(), id)
		isFinished := err == nil && progress.State == registry.SweepSettled
		if took.finished == 0 && isFinished {
			took.finished = time.Since(broken)
		}
		return took.named > 0 && took.finished > 0
	})
	if why := differ(calm, w.finish(id)); why != "" {
		t.Errorf("the sweep came to something else than an undisturbed one: %s", why)
	}

	mend()
	mended := time.Now()
	w.awaitFindings("the findings end", func(found []api.Finding) bool { return len(found) == 0 })
	took.cleared = time.Since(mended)
	took.slowestAnswer = stopPolling()
	took.leaders = strings.Join(w.leadersSoFar(), ", ")
	for name := range w.procs {
		if w.Starts(name) != 1 {
			t.Errorf("%s has started %d times", name, w.Starts(name))
		}
	}
	return took
}

// processesByRole returns the names of the processes that each end of a connection stands for.
func (w *world) processesByRole() map[string][]string {
	leader := "coordinator-" + w.leader()
	followers := slices.DeleteFunc([]string{"coordinator-a", "coordinator-b", "coordinator-c"},
		func(name string) bool { return name == leader })
	return map[string][]string{
		theLeader: {leader}, aFollower: followers[:1], otherFollower: followers[1:], bothFollowers: followers,
		anAgent: {"agent-0"}, toNATS: {"queue"}, toS3: {"s3"},
	}
}

func (c brokenConnection) apply(relays *network, processes map[string][]string) (mend func()) {
	var mends []func()
	for _, from := range processes[c.from] {
		for _, to := range processes[c.to] {
			mends = append(mends, relays.breakWire(from, to, c.how))
			if c.bothWays {
				mends = append(mends, relays.breakWire(to, from, c.how))
			}
		}
	}
	return func() {
		for _, mend := range mends {
			mend()
		}
	}
}

// isNamedBy reports whether a finding names both ends of the connection, and blames neither's process.
func (c brokenConnection) isNamedBy(f api.Finding, processes map[string][]string) bool {
	from := strings.TrimPrefix(processes[c.from][0], "coordinator-")
	to := strings.TrimPrefix(processes[c.to][0], "coordinator-")
	switch {
	case c.from == anAgent && c.to == toS3:
		return f.Kind == health.AgentsQuarantined && f.Count == 1 && strings.Contains(f.Message, "the trace store")
	case c.from == anAgent:
		return f.Part == health.PartAgents && f.Count == 1 && strings.Contains(f.String(), "NATS")
	case c.to == toNATS:
		return f.Kind == health.QueueDown && f.Subject == "coordinator "+from
	case c.to == toS3:
		return f.Kind == health.StoreDown && f.Subject == "coordinator "+from
	}
	return f.Kind == health.CoordinatorCutOff && f.Subject == to && slices.Contains(strings.Fields(f.Message), from)
}

// awaitFindings asks for the fleet's findings once a second, until they are as wanted.
func (w *world) awaitFindings(what string, areWanted func([]api.Finding) bool) {
	w.t.Helper()
	client := w.client()
	for deadline := time.Now().Add(patience); ; pause(w.t.Context(), time.Second) {
		found, err := client.Health(w.t.Context())
		if err == nil && areWanted(found.Findings) {
			return
		}
		if time.Now().After(deadline) {
			w.t.Fatalf("waited %s in vain: %s; the findings are %v (%v)", patience, what, found.Findings, err)
		}
	}
}

// pollProgress fails the test if a client that knows all coordinators is ever left without an answer.
// stop returns the longest that it waited for one.
func (w *world) pollProgress(id proto.MatrixID) (stop func() time.Duration) {
	const longestWait = 30 * time.Second
	ctx, cancel := context.WithCancel(w.t.Context())
	client := w.client()
	var slowest time.Duration
	var polling sync.WaitGroup
	polling.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, 250*time.Millisecond) {
			limited, end := context.WithTimeout(ctx, longestWait)
			began := time.Now()
			_, err := client.Progress(limited, id)
			end()
			if err != nil && ctx.Err() == nil {
				w.t.Errorf("the client got no answer: %v", err)
			}
			slowest = max(slowest, time.Since(began))
		}
	})
	return func() time.Duration {
		cancel()
		polling.Wait()
		return slowest
	}
}

// leadersSoFar returns who has led, in order, by the coordinators' own logs.
func (w *world) leadersSoFar() (ids []string) {
	elected := regexp.MustCompile(`leader elected.* leader=(\w+) term=(\d+)`)
	byTerm := map[int]string{}
	for _, log := range w.logs() {
		for _, match := range elected.FindAllStringSubmatch(log, -1) {
			term, _ := strconv.Atoi(match[2])
			byTerm[term] = match[1]
		}
	}
	for _, term := range slices.Sorted(maps.Keys(byTerm)) {
		ids = append(ids, byTerm[term])
	}
	if len(ids) == 0 {
		w.t.Error("no log names a leader")
	}
	return ids
}
