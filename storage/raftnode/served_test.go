package raftnode

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

const servingHeartbeat = 500 * time.Millisecond

// servingCluster returns three members that have each served some entries.
func servingCluster(t *testing.T) *proxiedCluster {
	c := newProxiedCluster(t, 0, func(cfg *Config) { cfg.Heartbeat = servingHeartbeat })
	c.write(100)
	c.awaitServing(c.leader().node.Load().View().AppliedIndex, c.members...)
	return c
}

// awaitServing waits until some members can answer from an index.
func (c *proxiedCluster) awaitServing(index uint64, members ...*proxiedMember) {
	c.t.Helper()
	for _, m := range members {
		c.await(m.cfg.ID+" has applied all", func() bool {
			n := m.node.Load()
			return n.CanAnswer() && n.View().AppliedIndex >= index
		})
	}
}

// firstAnswer returns the index from which a member answers as soon as it can.
func (c *proxiedCluster) firstAnswer(m *proxiedMember) uint64 {
	c.t.Helper()
	n := m.node.Load()
	for !n.CanAnswer() { // without a pause, so that no moment is missed
		if c.ctx.Err() != nil {
			c.t.Fatalf("%s never answers", m.cfg.ID)
		}
		if n.IsLeader() {
			_ = n.Barrier(c.ctx) // as a coordinator does; it is tried again if it fails
		}
		select {
		case <-n.Changed(n.View().AppliedIndex):
		case <-time.After(time.Millisecond):
		}
	}
	return n.View().AppliedIndex
}

// Fault: a coordinator is restarted, or emptied, or all are restarted. Then: none answers from its past.
func TestNoMemberAnswersFromItsPast(t *testing.T) {
	t.Parallel()
	c := servingCluster(t)
	victim := c.follower()
	want := victim.node.Load().View().AppliedIndex
	check := func(after string, m *proxiedMember) {
		if got := c.firstAnswer(m); got < want {
			t.Fatalf("after %s, %s answers from entry %d, and has been at %d", after, m.cfg.ID, got, want)
		}
	}
	c.stop(victim)
	c.start(victim)
	check("a restart", victim)

	c.stop(victim)
	victim.cfg.DataDir = t.TempDir()
	c.start(victim)
	check("its folder was emptied", victim)

	for _, m := range c.members {
		c.stop(m)
	}
	for _, m := range c.members {
		c.start(m)
	}
	for _, m := range c.members {
		check("a restart of all", m)
	}
}

// Fault: two of three are down, and the third is restarted with an entry that was never committed. Then: it answers
// what it answered before, and says how old that is.
func TestLastOfThreeAnswersAfterItsRestart(t *testing.T) {
	t.Parallel()
	c := servingCluster(t)
	last := c.leader()
	want := last.node.Load().View()
	c.cut(last.cfg.ID)
	if _, err := last.node.Load().Propose(c.ctx, sweep("never-committed", 1)); err == nil {
		t.Fatal("a leader that is cut off has committed an entry")
	}
	for _, m := range c.members {
		c.stop(m)
	}
	last.cfg.Heartbeat = 50 * time.Millisecond // it waits eight of them for a leader
	c.start(last)
	c.firstAnswer(last)
	n := last.node.Load()
	if n.View().Hash() != want.Hash() {
		t.Errorf("it answers from entry %d, want %d", n.View().AppliedIndex, want.AppliedIndex)
	}
	least := time.Since(want.AppliedTime)
	if age, ready := n.Standing(); ready || age < least {
		t.Errorf("it is %s old and ready is %v, want at least %s", age, ready, least)
	}
	if _, err := n.fsm.Snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Errorf("a snapshot of entries that raft has not applied gave %v", err)
	}

	c.stop(last)
	last.cfg.Heartbeat = servingHeartbeat
	c.cut("")
	for _, m := range c.members {
		c.start(m)
	}
	c.write(1)
	for _, n := range c.nodes() {
		caughtUp(t, n, c.leader().node.Load())
	}
}

func TestWhatANodeKnowsOfItsPast(t *testing.T) {
	t.Parallel()
	n := lone(t, t.TempDir())
	first := position{propose(t, n, sweep("a", 1)).Index, n.Term()}
	last := position{propose(t, n, sweep("b", 1)).Index, n.Term()}
	const unknown = ^uint64(0)
	for _, c := range []struct {
		name  string
		noted position
		boot  string
		want  past
	}{
		{"the process has ended", first, "same", past{first.index, first.index}},
		{"a reboot may have lost a note", first, "earlier", past{first.index, unknown}},
		{"a reboot, and no command follows", last, "earlier", past{last.index, last.index}},
		{"the log has another entry there", position{first.index, first.term + 1}, "same", past{0, first.index}},
	} {
		path := t.TempDir() + "/served"
		servedFile{path, c.boot}.write(position{1 << 60, 1 << 60})
		servedFile{path, c.boot}.write(c.noted)
		if got := readPast(n.store.log, servedFile{path, "same"}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
	for _, text := range []string{"", fmt.Sprintf(`{"index": %d`, last.index)} {
		path := t.TempDir() + "/served"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := readPast(n.store.log, servedFile{path, "same"}); got != (past{0, unknown}) {
			t.Errorf("from %q: got %+v", text, got)
		}
	}
}
