package raftnode

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// WasRemoved reports whether the cluster goes on without this node. Raft never tells a member that was down when it
// was removed, so this is what the others have said in the last seconds. It is false while none of them answers.
func (n *Node) WasRemoved() bool { return n.group.isLeftOut.Load() && n.LeaderID() == "" }

// noteMembership takes the statuses of the other members.
func (n *Node) noteMembership(answers []nodeStatus) {
	isLeftOut := n.LeaderID() == "" && allLeaveOut(answers, n.cfg.ID, n.View().AppliedIndex)
	if was := n.group.isLeftOut.Swap(isLeftOut); isLeftOut && !was {
		n.logger.Warn("this coordinator was removed from the cluster; stop it")
	}
}

// allLeaveOut reports whether some members know better than a node that has applied an index, and none of those
// counts it.
func allLeaveOut(answers []nodeStatus, id string, applied uint64) bool {
	current := lists.Keep(answers, func(s nodeStatus) bool {
		return s.Leader != "" && s.Applied >= applied && len(s.Members) > 0
	})
	countsIt := func(s nodeStatus) bool { return slices.Contains(s.Members, id) }
	return len(current) > 0 && !slices.ContainsFunc(current, countsIt)
}
