package raftnode

import (
	"time"

	"github.com/hashicorp/raft"
)

// lagLimit is how long a member that answers may lack a committed entry. A lost reply costs one ioTimeout,
// and raft waits as long between its tries at a member that was away.
const lagLimit = 2 * ioTimeout

// goal is a committed entry that a member should get soon, and since when the leader of a term has waited for that.
type goal struct {
	term  uint64
	index uint64
	since time.Time
}

func (g goal) reachedBy(c contact) bool { return c.term == g.term && c.match >= g.index }

// setGoals gives each member that answers an entry to reach. A follower of a busy log is always a little
// behind, so it is measured against one entry until it has that.
func (m *maintainer) setGoals(servers []raft.Server) {
	newest := goal{term: m.term, index: m.raft.CommitIndex(), since: time.Now()}
	before := m.group.currentGoals()
	goals := map[raft.ServerID]goal{}
	for _, s := range servers {
		if string(s.ID) == m.cfg.ID || m.silent[s.ID] {
			continue
		}
		current := before[s.ID]
		if current.term != m.term || current.reachedBy(m.group.contact(s.ID)) {
			current = newest
		}
		goals[s.ID] = current
	}
	m.group.goals.Store(&goals)
}

func (g *group) currentGoals() map[raft.ServerID]goal {
	goals := g.goals.Load()
	if goals == nil {
		return nil
	}
	return *goals
}

// Lagging returns for how long each member has been behind that answers but does not catch up.
// Only the leader knows, and it leaves out what lasts only some seconds.
func (n *Node) Lagging() map[string]time.Duration {
	if !n.IsLeader() {
		return nil
	}
	lagging := map[string]time.Duration{}
	for id, g := range n.group.currentGoals() {
		lasted := time.Since(g.since)
		if g.term == n.Term() && lasted > n.cfg.lagLimit() && !g.reachedBy(n.group.contact(id)) {
			lagging[string(id)] = lasted
		}
	}
	return lagging
}
