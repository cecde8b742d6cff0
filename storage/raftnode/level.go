package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// askLevelEvery is well below the age from which answers count as old.
const askLevelEvery = 500 * time.Millisecond

// watchLevel keeps a long entry from making a follower's answers old, until ctx ends.
//
// A follower's age counts from when the first entry that it has yet to apply was written. But the leader takes about
// as long to apply a large one, acknowledges it only then, and meanwhile gives the same answers as the follower.
func (n *Node) watchLevel(ctx context.Context) {
	for tick := time.Tick(askLevelEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if age, _ := n.Standing(); age > askLevelEvery && n.firstUnapplied() != nil {
			n.compareWithLeader(ctx)
		}
	}
}

// compareWithLeader notes the time if the leader has applied no more than this node.
func (n *Node) compareWithLeader(ctx context.Context) {
	leader := n.LeaderID()
	address, err := n.ServerAddr(raft.ServerID(leader))
	if err != nil || leader == n.cfg.ID {
		return
	}

	asked := time.Now()
	theirs, err := n.stream.ask(ctx, address, statusRequest{Brief: true})
	isLeading := err == nil && theirs.State == raft.Leader.String() && theirs.Ready
	if isLeading && theirs.Applied <= n.View().AppliedIndex {
		n.group.level.Store(new(asked.Add(-theirs.Age)))
	}
}
