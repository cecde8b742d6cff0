package raftnode

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// recoverFirst stops a cluster of three, and recovers its leader. It returns the configurations, that one's first.
func recoverFirst(t *testing.T) (cfgs []Config) {
	nodes := three(t)
	l := leader(t, nodes...)
	propose(t, l, sweep("before", 1))
	for _, n := range append([]*Node{l}, others(nodes, l)...) {
		caughtUp(t, n, l)
		cfg := n.cfg
		cfg.Listener = nil
		cfgs = append(cfgs, cfg)
	}
	for _, n := range append(others(nodes, l), l) {
		closeNode(t, n)
	}
	done, err := Recover(cfgs[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(done.Copy) }) //nolint:errcheck // it is temporary
	return cfgs
}

func TestRemovedMembersEndAndStayDown(t *testing.T) {
	t.Parallel()
	cfgs := recoverFirst(t)
	old := cluster(t, cfgs[1:], nil)
	propose(t, leader(t, old...), sweep("split", 1)) // they have not heard of the recovery yet
	const lost = "Submit these sweeps again: split."

	recovered := open(t, cfgs[0])
	for _, n := range old {
		if err := n.Wait(patient(t)); err == nil || !strings.Contains(err.Error(), lost) {
			t.Errorf("%s ends with %v", n.ID(), err)
		}
		if _, err := n.Propose(patient(t), sweep("late", 1)); err == nil {
			t.Errorf("%s takes a write after its removal", n.ID())
		}
		closeNode(t, n)
	}
	propose(t, leader(t, recovered), sweep("after", 1))
	if sweeps := recovered.View().Sweeps; sweeps["before"] == nil || sweeps["split"] != nil {
		t.Errorf("the recovered node has %v", sweeps)
	}

	closeNode(t, recovered)
	n, err := Open(cfgs[1])
	if err == nil {
		closeNode(t, n)
		t.Fatal("a removed member starts again while nobody can tell it")
	}
	if !strings.Contains(err.Error(), lost) {
		t.Errorf("its next start does not say what was lost: %v", err)
	}
}

func TestRefusedLeaderTakesNoMoreWrites(t *testing.T) {
	t.Parallel()
	cfgs := recoverFirst(t)
	oldLeader := leader(t, cluster(t, cfgs[1:], nil)...)
	oldLeader.group.end() // so that only the refusal can tell it
	oldLeader.group.watching.Wait()
	recovered := open(t, cfgs[0])

	transport := inboxTransport{watchedTransport{oldLeader.stream.transport, oldLeader.group}, oldLeader.inbox}
	id := []byte(oldLeader.ID())
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: []byte("old:1")}
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: header, Term: oldLeader.Term()}
	err := transport.AppendEntries(raft.ServerID(recovered.ID()), raft.ServerAddress(recovered.Addr()),
		heartbeat, &raft.AppendEntriesResponse{})
	if err == nil || !oldLeader.disk.isSealed.Load() {
		t.Fatalf("its log stays open after the answer %v", err)
	}
	if _, err := oldLeader.Propose(patient(t), sweep("late", 1)); err == nil {
		t.Error("it acknowledges a write after it was refused")
	}
}

// A build before 0.11.0 does not end by itself, and may reach any member of the recovered cluster.
func TestRecoveredClusterRefusesRemovedLeaders(t *testing.T) {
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
	propose(t, recovered, sweep("after", 1))
	caughtUp(t, rejoined, recovered)

	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(cfgs[2].ID), Addr: []byte("old:1")}
	for _, n := range []*Node{recovered, rejoined} {
		for _, request := range []raft.AppendEntriesRequest{
			{RPCHeader: header, Term: n.Term()},
			{RPCHeader: header, Term: 1000},
			{RPCHeader: header, Term: 1000, PrevLogEntry: 9, PrevLogTerm: 2, LeaderCommitIndex: 9},
		} {
			var response raft.AppendEntriesResponse
			err := recovered.stream.transport.AppendEntries("", raft.ServerAddress(n.Addr()), &request, &response)
			if err == nil || !strings.Contains(err.Error(), errRemoved.Error()) {
				t.Errorf("%s answers %+v with %v", n.ID(), request, err)
			}
		}
		newLeader := &raft.AppendEntriesRequest{RPCHeader: header, Term: 1000, PrevLogEntry: n.raft.LastIndex()}
		if errors.Is(n.refuseRemoved(newLeader), errRemoved) {
			t.Errorf("%s refuses a leader that was added while it was away", n.ID())
		}
	}
}

func TestOnlyAMemberBeforeTheGapIsRemoved(t *testing.T) {
	status := nodeStatus{Restored: 1000, Members: []string{"a", "b"}}
	if !status.hasRemoved("c", 999) {
		t.Error("an old member counts as one of the new cluster")
	}
	if status.hasRemoved("b", 999) || status.hasRemoved("d", 1001) || (nodeStatus{}).hasRemoved("c", 0) {
		t.Error("a member that lags, or that a lagging one does not know yet, counts as removed")
	}
}
