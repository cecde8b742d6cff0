package raftnode

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/proto"
)

// clearEntries leaves a stopped member its snapshot and its term, as release 0.7.0 could.
func clearEntries(t *testing.T, m *proxiedMember) {
	t.Helper()
	editFolder(t, m, func(s *store, _ *raft.SnapshotMeta) error {
		last, err := s.log.LastIndex()
		return errors.Join(err, s.clearLog(), os.WriteFile(s.reachedFile(), fmt.Append(nil, last), 0o600))
	})
}

// emptyFolder leaves a stopped member nothing.
func emptyFolder(t *testing.T, m *proxiedMember) {
	t.Helper()
	if err := os.RemoveAll(m.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
}

// entriesOnlyTo lets heartbeats and votes through, but entries and snapshots to one member only.
func entriesOnlyTo(id string) faultRule {
	return func(m message) (fault, time.Duration) {
		if (m.hasEntries() || m.isSnapshot()) && m.to != id {
			return dropRequest, 0
		}
		return deliver, 0
	}
}

// bareWrite is an acknowledged write that only the leader and one follower have.
type bareWrite struct {
	*proxiedCluster
	sweep                   proto.MatrixID
	writer, victim, lagging *proxiedMember
}

// writeWithBareMajority makes such a write and stops the follower that has it. Nobody gets entries afterwards.
func writeWithBareMajority(t *testing.T) bareWrite {
	t.Helper()
	c := newProxiedCluster(t, 0, func(cfg *Config) { cfg.Heartbeat = time.Second })
	w := bareWrite{proxiedCluster: c, victim: followerWithSnapshot(c)}
	c.start(w.victim)
	c.agree()
	c.setRule(entriesOnlyTo(w.victim.cfg.ID))
	w.sweep = c.write(1)[0]
	for _, m := range c.members {
		switch {
		case m == w.victim:
		case m.node.Load().View().Sweeps[w.sweep] != nil:
			w.writer = m
		default:
			w.lagging = m
		}
	}
	c.stop(w.victim)
	c.setRule(entriesOnlyTo(""))
	return w
}

// expectNoLeader lets the running members talk, and fails if the lagging one is elected in its next few tries.
func (w bareWrite) expectNoLeader() {
	w.t.Helper()
	const tries = 3
	asked := make(chan struct{}, tries)
	w.setRule(func(m message) (fault, time.Duration) {
		if m.from == w.writer.cfg.ID { // what it sent before it stopped may still be on its way, with the write
			return dropRequest, 0
		}
		_, isPreVote := m.request.(*raft.RequestPreVoteRequest)
		if isPreVote && m.from == w.lagging.cfg.ID && len(asked) < tries {
			asked <- struct{}{}
		}
		return deliver, 0
	})
	w.await("the lagging member has asked for votes", func() bool {
		if slices.ContainsFunc(w.nodes(), (*Node).IsLeader) {
			w.t.Fatalf("a member leads without the acknowledged sweep %s", w.sweep)
		}
		return len(asked) == tries
	})
}

func (w bareWrite) expectWriteOnceItsCopyIsBack() {
	w.t.Helper()
	w.setRule(nil)
	w.start(w.writer)
	if w.agree().Sweeps[w.sweep] == nil {
		w.t.Errorf("the acknowledged sweep %s is lost", w.sweep)
	}
}

// Fault: a member loses a write that only it and the leader have, and the leader stops before it has sent that again.
// Then: the third member, which lacks the write, is not elected, also after a restart.
func TestAcknowledgedWriteSurvivesALostLog(t *testing.T) {
	t.Parallel()
	losses := map[string]func(*testing.T, *proxiedMember){"repaired log": clearEntries, "emptied folder": emptyFolder}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := writeWithBareMajority(t)
			lose(t, w.victim)
			w.await("the member starts", func() bool { return w.tryStart(w.victim) == nil })
			w.await("it follows the leader", func() bool { return w.victim.node.Load().LeaderID() != "" })
			w.stop(w.writer)
			w.stop(w.victim)
			w.start(w.victim)
			w.expectNoLeader()
			w.expectWriteOnceItsCopyIsBack()
		})
	}
}

// Fault: the same, but the leader has stopped before the emptied member starts. Then: that member says
// whom it waits for.
func TestEmptiedMemberWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	w := writeWithBareMajority(t)
	emptyFolder(t, w.victim)
	w.stop(w.writer)
	w.start(w.victim)
	w.expectNoLeader()
	w.await("it names the member that it waits for", func() bool {
		return strings.Contains(w.victim.node.Load().Stats().Trouble, "start coordinator "+w.writer.cfg.ID)
	})
	w.expectWriteOnceItsCopyIsBack()
	if trouble := w.victim.node.Load().Stats().Trouble; trouble != "" {
		t.Errorf("it still says %q", trouble)
	}
}

// Fault: a member's folder is emptied, and a leader of an earlier term sends it entries. Then: it takes none, since
// the two of them would be a majority.
func TestEmptiedMemberIgnoresADeposedLeader(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	deposed := c.leader().node.Load()
	oldTerm := deposed.Term()
	c.onLeader("the leader changes", func(n *Node) error { return n.Transfer(c.ctx) })
	c.agree()
	victim := c.follower()
	c.cut(victim.cfg.ID)
	c.stop(victim)
	emptyFolder(t, victim)
	c.start(victim)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(deposed.cfg.ID)}
	header.Addr = []byte(deposed.cfg.own().RaftAddr)
	request := &raft.AppendEntriesRequest{RPCHeader: header, Term: oldTerm, PrevLogEntry: 1, PrevLogTerm: 1}
	c.await("it refuses the deposed leader", func() bool {
		_, err := victim.proxy.forward(message{request: request})
		if err == nil {
			t.Fatal("it follows the deposed leader")
		}
		return strings.Contains(err.Error(), "later term") // else the connection was to the node before the restart
	})
}

// Fault: the member that once formed the cluster alone is emptied. Then: it forms no second cluster.
func TestEmptiedFounderFormsNoSecondCluster(t *testing.T) {
	t.Parallel()
	cfgs := configs(t, t.TempDir(), t.TempDir(), t.TempDir())
	cfgs[0].keep.every = 100 * time.Millisecond
	servers := cfgs[0].Servers // all three share the list
	servers[1].Join = true
	servers[2].Join = true
	c := &proxiedCluster{t: t, ctx: patient(t)}
	nodes := []*Node{open(t, cfgs[1]), open(t, cfgs[2])}
	founder := open(t, cfgs[0])
	propose(t, leader(t, founder), sweep("kept", 1))
	for _, server := range servers[1:] {
		c.await("a member is added", func() bool { return founder.Add(c.ctx, server) == nil })
	}
	c.await("all three vote", func() bool {
		return !slices.ContainsFunc(founder.Members(c.ctx), func(m Member) bool { return !m.Voter })
	})
	ready(t, founder)
	closeNode(t, founder)
	again := cfgs[0]
	again.Listener = nil // listen on the address that the others know
	again.DataDir = t.TempDir()
	back := open(t, again)
	if members := back.Servers(); len(members) == 1 {
		t.Fatalf("it has formed a cluster of %v", members)
	}
	current := leader(t, nodes...)
	ready(t, current)
	caughtUp(t, back, current)
}
