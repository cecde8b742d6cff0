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

// Fault: a follower is paused or cut off, and then gets a request that has waited all that time. Then: it does not
// take its state for new.
func TestLateRequestMakesNoStateFresh(t *testing.T) {
	t.Parallel()
	const waited = longSilence + time.Second
	c := newProxiedCluster(t, 0, nil)
	victim := c.follower()
	c.awaitServing(0, victim)
	held := 0
	followed := make(chan struct{})
	c.setRule(func(m message) (fault, time.Duration) {
		_, isAppend := m.request.(*raft.AppendEntriesRequest)
		if m.to != victim.cfg.ID || !isAppend || m.isHeartbeat() {
			return deliver, 0
		}
		held++
		switch held {
		case 1:
			return delay, waited
		case 2: // the leader sends one at a time
			close(followed)
		}
		return dropRequest, 0
	})
	<-followed
	if age, _ := victim.node.Load().Standing(); age < waited {
		t.Errorf("its state is %s old, want at least %s", age, waited)
	}
}
