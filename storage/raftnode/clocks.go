package raftnode

import (
	"maps"
	"slices"
	"time"
)

// noteClock keeps how far a member's clock is ahead of this node's, given a time that it has just sent.
func (g *group) noteClock(id string, theirs time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if theirs.IsZero() {
		delete(g.clocks, id)
		return
	}
	g.clocks[id] = time.Until(theirs)
}

// ClockOffsets returns how far the clock of each other member was ahead of this node's when Members last asked it,
// to within some seconds. It leaves out those that did not answer.
func (n *Node) ClockOffsets() map[string]time.Duration {
	members := n.memberIDs()
	n.group.mu.Lock()
	defer n.group.mu.Unlock()
	maps.DeleteFunc(n.group.clocks, func(id string, _ time.Duration) bool { return !slices.Contains(members, id) })
	return maps.Clone(n.group.clocks)
}
