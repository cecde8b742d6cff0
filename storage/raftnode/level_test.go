package raftnode

import (
	"sync"
	"testing"
	"time"
)

func TestAFollowerIsNotOldWhileTheLeaderAppliesTheSameEntry(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, configs(t, t.TempDir(), t.TempDir(), t.TempDir()), nil)
	l := leader(t, nodes...)
	ready(t, l)
	follower := nodes[0]
	if follower == l {
		follower = nodes[1]
	}
	hold := func(n *Node) (release func()) {
		n.fsm.applying.Lock()
		release = sync.OnceFunc(n.fsm.applying.Unlock)
		t.Cleanup(release)
		return release
	}
	isCurrentAsOf := func(at time.Time) bool {
		follower.compareWithLeader(patient(t))
		age, _ := follower.Standing()
		return age <= time.Since(at)
	}

	releaseLeader := hold(l)
	hold(follower)
	done := make(chan error, 1)
	go func() {
		_, err := l.Propose(patient(t), sweep("large", 1))
		done <- err
	}()
	until(t, "the follower waits to apply the entry", func() bool { return follower.firstUnapplied() != nil })
	written := time.Now()
	until(t, "the follower knows that it is level with the leader", func() bool { return isCurrentAsOf(written) })

	releaseLeader()
	must(0, <-done)(t)
	acknowledged := time.Now()
	follower.compareWithLeader(patient(t))
	least := time.Since(acknowledged)
	if age, _ := follower.Standing(); age < least {
		t.Errorf("it claims an age of %s, and lacks a write that was acknowledged %s ago", age, least)
	}
}
