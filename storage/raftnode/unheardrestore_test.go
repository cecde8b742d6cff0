package raftnode

import (
	"slices"
	"testing"
)

// A leader that is cut off during a restore keeps the restore's index, and hears of no member that joins later.
func TestRestoreThatNobodyHeardRemovesNoMember(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 1, nil)
	c.write(1)
	old := c.deposeDuring(restoreUnheard)
	joining := c.members[3]
	c.onLeader("a member joins", func(n *Node) error { return n.Add(c.ctx, joining.cfg.own()) })
	written := c.write(1)[0]
	newcomer := joining.node.Load()
	c.await("the new member has caught up", func() bool { return newcomer.View().Sweeps[written] != nil })

	pastTheProxy := Server{ID: old.cfg.ID, RaftAddr: old.port.Addr().String()}
	theirs := newcomer.askIfRemoved(c.ctx, pastTheProxy)
	if theirs.ID != old.cfg.ID || slices.Contains(theirs.Members, joining.cfg.ID) {
		t.Fatalf("the old leader did not answer with its old members: %+v", theirs)
	}
	if newcomer.disk.isSealed.Load() {
		t.Fatalf("the new member takes itself for removed: %v", CheckNotRemoved(joining.cfg))
	}

	c.cut("")
	c.agree()
}
