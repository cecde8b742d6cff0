package raftnode

import (
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// silence is a reader that says nothing, and has no end, until it is closed.
type silence struct {
	begun chan struct{} // closed at the first read
	once  sync.Once
	ended <-chan struct{}
}

func (s *silence) Read([]byte) (int, error) {
	s.once.Do(func() { close(s.begun) })
	<-s.ended
	return 0, io.ErrUnexpectedEOF
}

// startEndlessSnapshot sends a member the first part of a snapshot in the leader's name. The connection then stays
// open and silent until the test ends, as that of a machine which has lost its power.
func startEndlessSnapshot(leader *Node, to *proxiedMember) {
	const sent = 1 << 20 // more than the sender buffers
	request := &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(leader.cfg.ID),
			Addr:            []byte(leader.cfg.own().RaftAddr),
		},
		SnapshotVersion: raft.SnapshotVersionMax,
		Term:            leader.Term(),
		LastLogIndex:    leader.raft.LastIndex() + 1000,
		LastLogTerm:     leader.Term(),
		Configuration:   raft.EncodeConfiguration(leader.raft.GetConfiguration().Configuration()),
		Size:            2 * sent,
	}
	p := to.proxy
	rest := &silence{begun: make(chan struct{}), ended: p.stream.ctx.Done()}
	failed := make(chan struct{})
	p.running.Go(func() {
		defer close(failed)
		state := io.MultiReader(io.LimitReader(zeros{}, sent), rest)
		_ = p.transport.InstallSnapshot(raft.ServerID(p.id), p.target, request, &raft.InstallSnapshotResponse{}, state)
	})
	select {
	case <-rest.begun:
	case <-failed:
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// Fault: the leader falls silent while it sends a snapshot. Then: the other two elect one of them, and go on.
func TestElectionGoesOnDuringAnEndlessSnapshot(t *testing.T) {
	t.Parallel()
	const limit = 30 * time.Second
	c := newProxiedCluster(t, 0, func(cfg *Config) { cfg.Heartbeat = time.Second })
	c.agree()
	old := c.leader()
	c.cut(old.cfg.ID)
	for _, m := range c.members {
		if m != old {
			startEndlessSnapshot(old.node.Load(), m)
		}
	}
	began := time.Now()
	c.await("another member leads", func() bool {
		if time.Since(began) > limit {
			t.Fatalf("nobody was elected within %s", limit)
		}
		for _, m := range c.members {
			if m != old && m.node.Load().IsLeader() {
				return true
			}
		}
		return false
	})
	t.Logf("elected after %s", time.Since(began).Round(time.Millisecond))
	c.cut("")
	c.agree()
}
