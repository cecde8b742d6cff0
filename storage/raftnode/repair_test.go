package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// editFolder changes the folder of a member that is stopped.
func editFolder(t *testing.T, m *proxiedMember, edit func(s *store, newest *raft.SnapshotMeta) error) {
	t.Helper()
	s, err := openStore(m.cfg.DataDir, newLogger(nil))
	if err != nil {
		t.Fatal(err)
	}
	newest, err := s.snapshots.newest()
	if err := errors.Join(err, edit(s, newest), s.close()); err != nil {
		t.Fatal(err)
	}
}

// followerWithSnapshot returns a stopped follower that has a snapshot, and some entries after it.
func followerWithSnapshot(c *proxiedCluster) *proxiedMember {
	c.t.Helper()
	victim := c.follower()
	c.await("the follower has a snapshot", func() bool {
		c.agree()
		return victim.node.Load().Snapshot(c.ctx) == nil
	})
	c.write(3)
	c.agree()
	c.stop(victim)
	return victim
}

// Fault: release 0.7.0 has emptied a follower's log, and perhaps written on after a gap. Then: it starts
// once the others have a leader, and says so until then.
func TestFolderThatLostEntriesRecovers(t *testing.T) {
	t.Parallel()
	for name, writtenOn := range map[string]bool{"under the same leader": false, "under the next": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newProxiedCluster(t, 0, nil)
			victim := followerWithSnapshot(c)
			editFolder(t, victim, func(s *store, newest *raft.SnapshotMeta) error {
				last, err := s.log.LastIndex()
				err = errors.Join(err, s.clearLog(), os.WriteFile(s.reachedFile(), fmt.Append(nil, last), 0o600))
				if writtenOn {
					err = errors.Join(err, s.log.StoreLog(&raft.Log{Index: last + 1, Term: newest.Term}))
				}
				return err
			})
			for _, m := range c.members {
				c.stop(m)
			}
			err := c.tryStart(victim)
			if err == nil || !strings.Contains(err.Error(), "start the other coordinators first") {
				t.Fatalf("without a leader: %v", err)
			}
			for _, m := range c.members {
				if m != victim {
					c.start(m)
				}
			}
			c.await("the member starts", func() bool { return c.tryStart(victim) == nil })
			c.agree()
		})
	}
}

// Fault: a crash after a follower has stored the leader's snapshot, and before it has emptied its log.
// Then: it starts from the snapshot.
func TestCrashWhileASnapshotIsInstalled(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, nil)
	victim := followerWithSnapshot(c)
	c.write(5)
	var entry raft.Log
	var packed bytes.Buffer
	c.onLeader("the leader gives its state", func(n *Node) error {
		packed.Reset()
		if err := n.Barrier(c.ctx); err != nil {
			return err
		}
		view := n.View()
		return errors.Join(n.disk.GetLog(view.AppliedIndex, &entry), packSnapshot(&packed, view))
	})
	editFolder(t, victim, func(s *store, old *raft.SnapshotMeta) error {
		sink, err := s.snapshots.Create(old.Version, entry.Index, entry.Term,
			old.Configuration, old.ConfigurationIndex, victim.proxy.transport)
		if err != nil {
			return err
		}
		_, err = packed.WriteTo(sink)
		return errors.Join(err, sink.Close())
	})
	c.start(victim)
	c.agree()
}
