package raftnode

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Fault: the reply to the first entries after a snapshot is lost. Then: the follower goes on without
// another snapshot.
func TestLostReplyAfterASnapshot(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	c.write(2)
	victim := c.follower().cfg.ID
	var snapshots, dropped atomic.Int32
	c.setRule(func(m message) (fault, time.Duration) {
		switch {
		case m.to != victim:
		case m.isSnapshot():
			snapshots.Add(1)
		case m.hasEntries() && snapshots.Load() > 0 && dropped.CompareAndSwap(0, 1):
			return dropReply, 0
		}
		return deliver, 0
	})
	c.restore(c.backup())
	c.agree()
	// A busy machine may change the leader, and the next one may send a snapshot of its own.
	if dropped.Load() != 1 || snapshots.Load() > 3 || c.restarts > 0 {
		t.Errorf("%d replies dropped, %d snapshots, %d restarts", dropped.Load(), snapshots.Load(), c.restarts)
	}
}

// Fault: a snapshot arrives again after later entries. Then: the follower keeps its log and its state.
func TestRepeatedSnapshotChangesNothing(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	victim := c.follower()
	var sent atomic.Pointer[message]
	c.setRule(func(m message) (fault, time.Duration) {
		if m.to == victim.cfg.ID && m.isSnapshot() {
			sent.Store(&m)
		}
		return deliver, 0
	})
	c.cut(victim.cfg.ID)
	c.write(5)
	c.compact()
	c.cut("")
	c.agree()
	c.write(2)
	before := c.agree()
	if sent.Load() == nil {
		t.Fatal("the follower caught up without a snapshot")
	}
	if _, err := victim.proxy.forward(*sent.Load()); err != nil {
		t.Fatal(err)
	}
	n := victim.node.Load()
	if n.View().Hash() != before.Hash() || n.disk.isBroken() {
		t.Errorf("the follower went from entry %d to %d", before.AppliedIndex, n.View().AppliedIndex)
	}
	c.agree()
}

// Fault: a deposed leader's log is longer than the snapshot that replaces it. Then: it asks for a restart,
// and catches up.
func TestSnapshotReplacesALongerLog(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	c.deposeDuring(writeUnheard)
	c.write(5)
	c.compact()
	c.cut("")
	c.agree()
}

// Fault: the leader is deposed during a restore. Then: it gives the restore up, asks for a restart, and takes
// the state that the others went on with.
func TestRestoreThatWasNeverCommitted(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	kept := c.write(1)[0]
	old := c.deposeDuring(restoreUnheard)
	c.cut("")
	if c.agree().Sweeps[kept] == nil {
		t.Error("an acknowledged sweep is lost")
	}
	c.stop(old)
	c.start(old)
	if _, err := os.Stat(old.node.Load().store.abandonedDir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the abandoned snapshots stay: %v", err)
	}
}

// Fault: the same, while the third member is down. Then: the two go on, and the one that gave up the restore
// votes for no log from before it.
func TestAbandonedRestoreWithABareMajority(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	kept := c.write(1)[0]
	old := c.deposeDuring(restoreUnheard)
	next := c.leader()
	for _, m := range c.members {
		if m != old && m != next {
			c.stop(m)
		}
	}
	c.setRule(func(m message) (fault, time.Duration) {
		n := old.node.Load()
		if m.hasEntries() && n != nil && n.inbox.abandoned != (position{}) {
			return dropRequest, 0 // it stays empty for now
		}
		return deliver, 0
	})
	c.cut("")
	c.await("the deposed leader has started again", func() bool { return c.restarts > 0 })
	n := old.node.Load()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n9"), Addr: []byte("n9:1")}
	request := &raft.RequestVoteRequest{RPCHeader: header, Term: n.Term() + 1, LastLogIndex: 1, LastLogTerm: 1}
	c.await("it refuses a candidate with one entry", func() bool {
		_, err := old.proxy.forward(message{request: request})
		if err == nil {
			t.Fatal("raft was asked for the vote")
		}
		return err.Error() == errLogTooOld.Error() // else the connection was to the node before the restart
	})
	c.setRule(nil)
	if c.agree().Sweeps[kept] == nil {
		t.Error("an acknowledged sweep is lost")
	}
}

func TestWithoutOverlap(t *testing.T) {
	snapshot := position{index: 10, term: 3}
	for name, test := range map[string]struct {
		previous, entries                     uint64
		wantPrevious, wantEntries, wantCommit uint64
	}{
		"within the snapshot":  {previous: 5, entries: 3, wantCommit: 8},
		"across its end":       {previous: 8, entries: 5, wantEntries: 3, wantCommit: 13},
		"right after its end":  {previous: 10, entries: 2, wantEntries: 2, wantCommit: 12},
		"beyond it":            {previous: 11, entries: 2, wantPrevious: 11, wantEntries: 2, wantCommit: 13},
		"past what is settled": {previous: 19, entries: 4, wantPrevious: 19, wantEntries: 4, wantCommit: 20},
	} {
		request := &raft.AppendEntriesRequest{PrevLogEntry: test.previous, PrevLogTerm: 3, LeaderCommitIndex: 20}
		for i := range test.entries {
			request.Entries = append(request.Entries, &raft.Log{Index: test.previous + 1 + i, Term: 3})
		}
		got := withoutOverlap(request, snapshot)
		rightEntries := got.PrevLogEntry == test.wantPrevious && uint64(len(got.Entries)) == test.wantEntries
		if !rightEntries || got.LeaderCommitIndex != test.wantCommit {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestContradictionOfASnapshot(t *testing.T) {
	snapshot := position{index: 10, term: 3}
	for p, want := range map[position]bool{
		{0, 0}: false, {9, 2}: false, {9, 3}: false, {10, 3}: false, {11, 4}: false,
		{9, 4}: true, {10, 2}: true, {10, 4}: true,
	} {
		if p.contradicts(snapshot) != want {
			t.Errorf("%v: want %v", p, want)
		}
	}
}
