package raftnode

import (
	"time"

	"github.com/hashicorp/raft"
)

// lagLimit is how long a member that answers may lack a committed entry. A lost reply costs one ioTimeout,
// and raft waits as long between its tries at a member that was away.
const lagLimit = 2 * ioTimeout

// goal is an entry that a member should get soon, and since when it has been committed.
type goal struct {
	index uint64
	since time.Time
}

// noteLag finds the members that answer heartbeats but do not get the leader's entries. A follower of a
// busy log is always a little behind, so each is measured against one entry until it has that.
func (m *maintainer) noteLag(servers []raft.Server) {
	newest := goal{m.raft.CommitIndex(), time.Now()}
	goals := map[raft.ServerID]goal{}
	lagging := map[string]time.Time{}
	for _, s := range servers {
		if string(s.ID) == m.cfg.ID || m.silent[s.ID] {
			continue
		}
		current, known := m.goals[s.ID]
		if !known || m.group.contact(s.ID).matchIn(m.term) >= current.index {
			current = newest
		}
		goals[s.ID] = current
		if newest.since.Sub(current.since) > m.cfg.lagLimit() {
			lagging[string(s.ID)] = current.since
		}
	}
	m.goals = goals
	m.group.lagging.Store(&lagging)
}

// matchIn returns the last entry that the leader of a term knows to be on a member's disk.
func (c contact) matchIn(term uint64) uint64 {
	if c.term != term {
		return 0
	}
	return c.match
}

// Lagging returns for how long each member has been behind that answers but does not catch up.
// Only the leader knows, and it leaves out what lasts only some seconds.
func (n *Node) Lagging() map[string]time.Duration {
	lagging := n.group.lagging.Load()
	if lagging == nil || !n.IsLeader() {
		return nil
	}
	durations := map[string]time.Duration{}
	for id, since := range *lagging {
		durations[id] = time.Since(since)
	}
	return durations
}
