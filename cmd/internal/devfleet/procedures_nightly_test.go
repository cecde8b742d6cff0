//go:build nightly

package devfleet

import (
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// failure is the procedure for one row of the table in docs/operate.md. cause brings the failure about, and returns
// what the row tells the operator to do.
func (s *site) failure(row string, cause func() (remedy func())) {
	s.procedure(row, func() {
		says := failureRows(s.t)[row]
		if len(says) == 0 {
			s.t.Fatal("the table has no such row")
		}
		remedy := cause()
		s.t.Log(findingsIn(s.awaitStatus(says...)))
		s.awaitPoller()
		remedy()
	})
}

// findingsIn returns the lines of cluster status that are findings.
func findingsIn(status string) (findings string) {
	for line := range strings.Lines(status) {
		if strings.HasPrefix(line, "warning: ") || strings.HasPrefix(line, "failing: ") {
			findings += line
		}
	}
	return findings
}

func (s *site) pidOf(host, unit string) int {
	pid, err := strconv.Atoi(strings.TrimSpace(readText(s.t, s.on(host, unit+".pid"))))
	s.must(err)
	return pid
}

// signal sends one to a unit's process, and to those that it has started.
func (s *site) signal(host, unit string, signal syscall.Signal) {
	pid := s.pidOf(host, unit)
	for _, child := range below(living(s.t, s.program), pid) {
		syscall.Kill(child.pid, signal) //nolint:errcheck // it may have ended
	}
	s.must(syscall.Kill(pid, signal))
}

// detour makes one machine reach an address of its configuration through a relay, whose far end is called to.
func (s *site) detour(relays *network, host, to, address string) {
	relay, err := relays.via(host, to, s.here(address))
	s.must(err)
	s.edit(s.on(host, "etc/oomfleet/fleet.yaml"), address, relay)
}

// later returns a function that runs a script.
func (s *site) later(script string) func() { return func() { s.sh(script) } }

// awaitEndOfStaleAnswers waits until a fleet that had no leader answers tools again. Meanwhile it must have given them
// estimates, and refused the other answers only for their age.
func (s *site) awaitEndOfStaleAnswers() {
	s.t.Helper()
	s.awaitStatus("leads; 3 of 3")
	await(s.t, "the poller gets answers again", func() bool { return strings.HasSuffix(s.poller.String(), "\nok\n") })
	_, failures := s.takePolls()
	for _, failure := range failures {
		s.expect(failure, "^not_for_production .* has not heard from a leader")
	}
}

// TestFailureProcedures goes through the table of docs/operate.md. The rows on a NATS cluster are in
// TestOwnServicesProcedures, and the one on a missing member is part of the recovery.
func TestFailureProcedures(t *testing.T) {
	t.Parallel()
	relays := newNetwork(t)
	broken := filepath.Join(t.TempDir(), "the-cards-are-broken-while-this-is-here")
	s := newSite(t, siteOptions{prepare: func(s *site) {
		s.detour(relays, "host-a", "raft-c", "host-c:7300")
		s.detour(relays, "host-c", "queue", "host-a:4222")
		for _, node := range []string{"gpu-01", "gpu-02"} {
			s.detour(relays, node, "s3", "host-a:7070")
			s.edit(s.on(node, "agent-flags"), "$", " --sim-arg --fault=broken="+broken)
		}
		for _, host := range []string{"host-a", "host-b", "host-c"} {
			s.edit(s.on(host, "etc/oomfleet/fleet.yaml"), "$", "health: {max_agent_absence: 20s}\n")
		}
	}})
	const resubmit = "fleetctl matrix submit again.yaml --origin simulated --remeasure"
	const awaitSweep = "fleetctl matrix status again --wait"
	s.writeMatrix("again", "[256]", expandableSegments)

	s.failure("A coordinator is down.", func() func() {
		leader := s.leader()
		s.signal("host-"+leader, "oomfleet-coordinator@"+leader, syscall.SIGKILL)
		return func() { s.unit("restart", leader) }
	})
	s.failure("Some coordinators cannot reach each other.", func() func() {
		return relays.breakWire("host-a", "raft-c", refused)
	})
	s.failure("One coordinator cannot use NATS or S3.", func() func() {
		return relays.breakWire("host-c", "queue", refused)
	})
	s.failure("A coordinator's disk is full, or it waits for another coordinator.", func() func() {
		s.unit("stop", "b")
		s.loseData("c")
		s.unit("start", "c")
		return func() {
			s.unit("start", "b")
			s.awaitEndOfStaleAnswers()
		}
	})
	s.failure("NATS does not answer.", func() func() {
		s.sh("ssh root@host-a systemctl stop oomfleet-queue")
		return func() {
			// This matrix cannot be expanded without the queue, and the command rides that out.
			s.sh(`sed 's/driver: [0-9.]*/driver: installed/' nightly.yaml >installed.yaml
				fleetctl matrix submit installed.yaml --wait >submit.log 2>&1 &
				until grep 'trying again' submit.log; do kill -0 $!; sleep 1; done
				ssh root@host-a systemctl start oomfleet-queue
				wait $! || { cat submit.log; false; }`)
		}
	})
	s.failure("The disk of a single NATS server is full.", func() func() {
		queue := s.pidOf("host-a", "oomfleet-queue")
		limit(s.t, queue, 0)
		s.sh(resubmit)
		return func() {
			limit(s.t, queue, unix.RLIM_INFINITY)
			s.sh(awaitSweep)
		}
	})
	s.failure("S3 is down, is full or refuses the key, or the folder in `traces.dir` cannot be used.", func() func() {
		s.sh("ssh root@host-a systemctl stop oomfleet-store; " + resubmit)
		return s.later("ssh root@host-a systemctl start oomfleet-store; " + awaitSweep)
	})
	s.failure("S3 answers slowly.", func() func() {
		s.signal("host-a", "oomfleet-store", syscall.SIGSTOP)
		return func() { s.signal("host-a", "oomfleet-store", syscall.SIGCONT) }
	})
	s.failure("An agent cannot upload to S3.", func() func() {
		relays.breakWire("gpu-01", "s3", refused)
		relays.breakWire("gpu-02", "s3", refused)
		s.writeMatrix("again", "[384]", expandableSegments) // a recording that the store does not have
		s.sh(resubmit)
		return func() {
			relays.mend("s3")
			s.sh(awaitSweep)
		}
	})
	s.failure("An agent has died or lost its connection.", func() func() {
		s.signal("gpu-01", "oomfleet-agent@0", syscall.SIGKILL)
		return s.later("ssh root@gpu-01 systemctl restart oomfleet-agent@0")
	})
	s.failure("An agent was stopped a day ago, without a drain.", func() func() {
		s.sh("fleetctl agents drain gpu-02; ssh root@gpu-01 systemctl stop oomfleet-agent@0")
		return func() {
			s.expect(s.sh("fleetctl cluster status"), "1 agent has stayed offline on gpu-01, so")
			s.sh("for node in $nodes; do ssh root@$node systemctl restart oomfleet-agent@0; done")
			s.awaitAgents()
		}
	})
	s.failure("A run failed because of its machine.", func() func() {
		s.write(broken, "")
		s.sh(resubmit)
		return s.later("rm " + broken + "; " + awaitSweep)
	})
}
