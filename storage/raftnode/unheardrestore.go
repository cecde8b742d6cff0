package raftnode

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// To a leader that was deposed during a restore, a member that has joined since looks like a removed one (removed.go):
// it is not on the list, and its log ends before the restore. The other members can tell the two apart, since they
// follow no removed one.

// noteLeaders keeps whom the other members have just named as their leader.
func (n *Node) noteLeaders(answers []nodeStatus) {
	following := lists.Keep(answers, func(s nodeStatus) bool { return s.Leader != "" })
	leaders := lists.Map(following, func(s nodeStatus) string { return s.Leader })
	n.group.othersLeaders.Store(&leaders)
}

// mayLeadWithoutRestore reports whether a member follows the sender, and the cluster may have gone on without this
// node's restore.
func (n *Node) mayLeadWithoutRestore(sender raft.ServerID) bool {
	leaders := n.group.othersLeaders.Load()
	if leaders == nil || !slices.Contains(*leaders, string(sender)) {
		return false
	}
	view := n.View()
	return n.committedRestore(view) == 0 && !n.isRecoveryAt(view.Restored)
}

// isRecoveryAt reports whether Recover has written the state at an index. A recovery always holds, although it does
// not look committed just after a start. It puts its list of members at the next index, which a restore leaves unused.
func (n *Node) isRecoveryAt(index uint64) bool {
	var next raft.Log
	return n.store.log.GetLog(index+1, &next) == nil && next.Type == raft.LogConfiguration
}
