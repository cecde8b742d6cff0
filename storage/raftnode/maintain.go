package raftnode

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// promoteLag is how many entries a member without a vote may be behind to be
// given one, steadyTicks how many looks in a row must find it so.
const (
	promoteLag  = 64
	steadyTicks = 3
)

// maintainer is the leader's memory between two looks at its members.
type maintainer struct {
	*Node
	term     uint64                      // of which the rest is
	seen     map[raft.ServerID]time.Time // when a member was first there
	steady   map[raft.ServerID]int       // looks in a row that found a member caught up
	silent   map[raft.ServerID]bool      // at the last look
	compared time.Time
	voters   int // at the last look
	// asked is when the others were asked last because nobody leads.
	asked time.Time
}

// maintain looks after the cluster as long as this node leads: it gives members that have
// caught up a vote, removes dead ones where that leaves enough, and holds the
// members' states against each other. It changes one thing at a look.
func (n *Node) maintain(ctx context.Context) {
	defer close(n.group.joined)
	n.replayPast(ctx)
	m := &maintainer{Node: n}
	for tick := time.Tick(n.cfg.lookEvery()); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			n.noteReached()
			n.CanAnswer() // so that the node notes how far it is, even if nobody asks
			n.paceSnapshots(n.View().Records.Len())
			n.noteOldPeer(ctx)
			m.look(ctx)
		}
	}
}

func (m *maintainer) look(ctx context.Context) {
	servers, err := m.servers()
	if err != nil || !m.IsLeader() {
		m.term = 0
		m.missLeader(ctx)
		return
	}
	m.asked = time.Time{}
	if term := m.Term(); term != m.term {
		m.term, m.seen, m.steady, m.compared, m.voters = term, map[raft.ServerID]time.Time{}, map[raft.ServerID]int{}, time.Time{}, 0
		m.silent = nil
	}
	m.warnOfTwoVoters(servers)
	m.group.forget(servers)
	m.noteNew(servers)
	m.noteSilent(servers)
	m.setGoals(servers)
	if s := m.caughtUp(servers); s.ID != "" {
		m.promote(s)
	} else if id := m.removable(servers); id != "" {
		m.removeDead(id)
	}
	isDue := time.Since(m.compared) >= m.cfg.compareAfter(m.View().Records.Len())
	if isDue || slices.ContainsFunc(servers, m.hasUnknownVersion) {
		m.compared = time.Now()
		m.compare(ctx)
	}
}

// hasUnknownVersion reports whether a member has begun to answer, but has not been asked for its version yet.
// Until it is, the cluster writes only what the last release can read.
func (m *maintainer) hasUnknownVersion(s raft.Server) bool {
	_, isKnown := m.Applies()[string(s.ID)]
	return !isKnown && m.group.contact(s.ID).last.After(m.compared) && !m.silent[s.ID]
}

// noteSilent counts the members that do not answer, and logs when one goes or returns.
func (m *maintainer) noteSilent(servers []raft.Server) {
	silent := map[raft.ServerID]bool{}
	for _, s := range servers {
		if m.silence(s.ID) > m.patience() {
			silent[s.ID] = true
		}
		switch {
		case silent[s.ID] && !m.silent[s.ID]:
			m.logger.Warn("member does not answer", "member", s.ID)
		case !silent[s.ID] && m.silent[s.ID]:
			m.logger.Warn("member answers again", "member", s.ID)
		}
	}
	m.silent = silent
	m.group.count(func(s *GroupStats) { s.Silent = len(silent) })
}

// missLeader counts who does not answer where nobody leads for longer than an
// election takes: there is no leader to count them. With one there is nothing to
// count here.
func (m *maintainer) missLeader(ctx context.Context) {
	switch now := time.Now(); {
	case m.LeaderID() != "":
		m.asked = time.Time{}
		m.group.count(func(s *GroupStats) { s.Silent, s.Differing = 0, 0 })
	case now.Sub(m.lead.lostAt()) < m.patience(): // perhaps an election
		m.asked = time.Time{}
	case now.Sub(m.asked) >= m.cfg.compareEvery():
		m.asked = now
		silent := len(lists.Keep(m.Members(ctx), func(member Member) bool { return member.Role == "" }))
		m.group.count(func(s *GroupStats) { s.Silent, s.Differing = silent, 0 })
	}
}

// warnOfTwoVoters warns of a cluster of two voters, once until their number changes.
func (m *maintainer) warnOfTwoVoters(servers []raft.Server) {
	voters := len(lists.Keep(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter }))
	if voters == 2 && m.voters != 2 {
		m.logger.Warn("the cluster has two voters and stops if either fails; add a third with fleetctl cluster join")
	}
	m.voters = voters
}

// patience is after how long without an answer a member counts as silent.
func (n *Node) patience() time.Duration { return 8 * n.cfg.heartbeat() }

// noteNew notes who is new: a member that was added just now has not been silent
// since this node began to lead.
func (m *maintainer) noteNew(servers []raft.Server) {
	seen := map[raft.ServerID]time.Time{}
	for _, s := range servers {
		seen[s.ID] = cmp.Or(m.seen[s.ID], time.Now())
	}
	m.seen = seen
}

// silence is for how long a member has not answered, at most since this leader
// first saw it.
func (m *maintainer) silence(id raft.ServerID) time.Duration {
	if id == raft.ServerID(m.cfg.ID) {
		return 0
	}
	last := m.group.contact(id).last
	if seen := m.seen[id]; last.Before(seen) {
		last = seen
	}
	return time.Since(last)
}

// caughtUp is a member that has earned a vote.
func (m *maintainer) caughtUp(servers []raft.Server) raft.Server {
	last := m.raft.LastIndex()
	for _, s := range servers {
		c := m.group.contact(s.ID)
		if s.Suffrage != raft.Nonvoter || c.term != m.term || c.match+promoteLag < last || m.silence(s.ID) > m.patience() {
			delete(m.steady, s.ID)
			continue
		}
		if m.steady[s.ID]++; m.steady[s.ID] >= steadyTicks {
			delete(m.steady, s.ID)
			return s
		}
	}
	return raft.Server{}
}

func (m *maintainer) promote(s raft.Server) {
	if err := m.raft.AddVoter(s.ID, s.Address, 0, ioTimeout).Error(); err != nil {
		m.logger.Warn("cannot promote member to voter", "member", s.ID, "error", err)
		return
	}
	m.logger.Info("member has caught up and votes now", "member", s.ID)
	m.group.count(func(c *GroupStats) { c.Promoted++ })
}

// removable is a member that has been dead for long and that the cluster can do
// without: one that has no vote, or a voter beside whom enough are well.
func (m *maintainer) removable(servers []raft.Server) raft.ServerID {
	after := m.cfg.removeDeadAfter()
	if after < 0 {
		return ""
	}
	well, dead := 0, raft.ServerID("")
	for _, s := range servers {
		switch silence := m.silence(s.ID); {
		case s.Suffrage == raft.Voter && silence <= m.patience():
			well++
		case silence > after && s.Suffrage == raft.Nonvoter:
			return s.ID
		case silence > after:
			dead = s.ID
		}
	}
	// As many as formed the cluster: one of three that loses one waits for it, or for
	// the one that is to replace it.
	if well < m.cfg.minVoters() {
		return ""
	}
	return dead
}

func (m *maintainer) removeDead(id raft.ServerID) {
	if err := m.raft.RemoveServer(id, 0, ioTimeout).Error(); err != nil {
		m.logger.Warn("cannot remove dead member", "member", id, "error", err)
		return
	}
	m.logger.Warn("dead member was removed; to add it again, empty its data_dir and run fleetctl cluster join", "member", id)
	m.group.count(func(c *GroupStats) { c.Removed++ })
}

// compare holds the members' states against this node's.
func (m *maintainer) compare(ctx context.Context) {
	compared, differing := 0, 0
	for _, member := range m.Members(ctx) {
		switch member.State {
		case StateSame:
			compared++
		case StateDiffers:
			compared++
			differing++
			m.logger.Error("this member's state differs from the leader's at the same raft index: stop it, keep a copy of its data_dir, empty it and restart it",
				"member", member.ID, "index", member.AppliedIndex, "hash", member.Hash)
		}
	}
	m.group.count(func(s *GroupStats) { s.Compared, s.Differing = s.Compared+uint64(compared), differing })
}
