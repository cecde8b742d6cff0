//go:build long

package raftnode

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func (m message) isHeartbeat() bool {
	request, is := m.request.(*raft.AppendEntriesRequest)
	return is && lastIndexOf(request) == 0 && request.LeaderCommitIndex == 0
}

// Fault: a follower gets heartbeats but no entries. Then: the leader reports it, and it does not call
// itself ready.
func TestLagThatLastsIsReported(t *testing.T) {
	t.Parallel()
	c := newProxiedCluster(t, 0, func(cfg *Config) { cfg.lagAfter = time.Second })
	victim := c.follower()
	c.setRule(func(m message) (fault, time.Duration) {
		if m.to == victim.cfg.ID && !m.isHeartbeat() {
			return dropRequest, 0
		}
		return deliver, 0
	})
	c.write(1)
	c.await("the leader reports the follower alone", func() bool {
		lagging := c.leader().node.Load().Lagging()
		return len(lagging) == 1 && lagging[victim.cfg.ID] > time.Second
	})
	c.await("the follower knows that its state is old", func() bool {
		age, ready := victim.node.Load().Standing()
		return !ready && age > steady
	})
	c.setRule(nil)
	c.await("the follower is well again", func() bool {
		_, ready := victim.node.Load().Standing()
		return ready && len(c.leader().node.Load().Lagging()) == 0
	})
}
