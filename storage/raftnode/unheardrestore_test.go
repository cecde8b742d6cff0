package raftnode

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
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

func TestALeaderThatWasDeposedDuringARestoreFollowsANewMember(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 1, nil)
	c.write(1)
	old := c.deposeDuring(restoreUnheard)
	joining := c.members[3]
	c.onLeader("a member joins", func(n *Node) error { return n.Add(c.ctx, joining.cfg.own()) })
	c.await("the new member has a vote", func() bool {
		return slices.ContainsFunc(joining.node.Load().raft.GetConfiguration().Configuration().Servers,
			func(s raft.Server) bool { return string(s.ID) == joining.cfg.ID && s.Suffrage == raft.Voter })
	})
	for c.leader() != joining {
		c.onLeader("it takes over", func(n *Node) error { return n.TransferTo(c.ctx, joining.cfg.ID) })
	}
	stranger := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("removed")}, Term: 1000}
	if err := old.node.Load().refuseRemoved(stranger); !errors.Is(err, errRemoved) {
		t.Errorf("a leader that no member follows gets %v", err)
	}

	c.setRule(func(m message) (fault, time.Duration) {
		if m.to == old.cfg.ID && m.from != joining.cfg.ID { // a last try of the previous leader would be accepted
			return dropRequest, 0
		}
		return deliver, 0
	})
	c.cut("")
	c.agree()
}

// A member that was emptied to join again knows of no recovery yet, so a removed leader may reach it first.
func TestARecoveredNodeRefusesARemovedLeaderThatAMemberFollows(t *testing.T) {
	t.Parallel()
	cfgs := recoverFirst(t)
	recovered := open(t, cfgs[0])
	ready(t, leader(t, recovered))
	joining := cfgs[1]
	joining.DataDir = t.TempDir()
	joining.Servers = []Server{cfgs[0].own(), {ID: joining.ID, RaftAddr: joining.own().RaftAddr, Join: true}}
	rejoined := open(t, joining)
	if err := recovered.Add(patient(t), joining.own()); err != nil {
		t.Fatal(err)
	}
	if !recovered.isRecoveryAt(recovered.View().Restored) {
		t.Error("the recovery is taken for a restore, which may be abandoned")
	}
	propose(t, recovered, sweep("after", 1))
	caughtUp(t, rejoined, recovered)

	request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte(cfgs[2].ID)}, Term: 1000}
	for _, n := range []*Node{recovered, rejoined} {
		n.group.end() // so that nothing replaces what it is told here
		n.group.watching.Wait()
		n.noteLeaders([]nodeStatus{{Leader: cfgs[2].ID}})
		if err := n.refuseRemoved(request); !errors.Is(err, errRemoved) {
			t.Errorf("%s answers with %v", n.ID(), err)
		}
	}
}
