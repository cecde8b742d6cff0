package raftnode

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// steady is how far behind a node may be that counts as caught up: one that
// follows a busy log is always an entry behind.
const steady = 5 * time.Second

// upToDate says that a follower's log held all that its cluster had committed.
type upToDate struct {
	at time.Time
	// term is the leader's.
	term uint64
	// firstCommit is the commit index when this was first so, since the node's start.
	firstCommit uint64
}

// A request does not say when it was sent. Those that waited out a pause of this process, or of the network, arrive
// in a burst after a long silence, and tell of the past. A leader that is there sends more, many times a second.
const (
	longSilence = 2 * time.Second
	burst       = 500 * time.Millisecond
)

// arrivals follows when a leader's entries, or its empty requests for the commit index, arrive.
type arrivals struct {
	last time.Time
	// lateUntil is the end of the burst after the last long silence.
	lateUntil time.Time
}

func (a *arrivals) note(now time.Time) {
	if !a.last.IsZero() && now.Sub(a.last) > longSilence {
		a.lateUntil = now.Add(burst)
	}
	a.last = now
}

// noteUpToDate takes the request that has arrived last, once raft has accepted it. A new leader's commit index says
// nothing until it has reached an entry of that leader's own term: after a restart of all, it begins at 0.
func (in *inbox) noteUpToDate(request *raft.AppendEntriesRequest, snapshot position) {
	commit := position{request.LeaderCommitIndex, request.Term}
	mayBeLate := in.arrivals.last.Before(in.arrivals.lateUntil)
	if mayBeLate || lastIndexOf(request) < commit.index {
		return
	}
	before := in.upToDate.Load()
	isSameLeader := before != nil && before.term == commit.term
	if !isSameLeader && commit != snapshot && !in.node.disk.holds(commit) {
		return
	}
	now := upToDate{at: in.arrivals.last, term: commit.term, firstCommit: commit.index}
	if before != nil {
		now.firstCommit = before.firstCommit
	}
	in.upToDate.Store(&now)
}

// holds reports whether the log has an entry.
func (l checkedLog) holds(p position) bool {
	var entry raft.Log
	return l.GetLog(p.index, &entry) == nil && entry.Term == p.term
}

// Standing returns how old View may be at most, and whether this node is of use: it leads and has applied all of its
// log, or it follows a leader and is at most some seconds behind.
//
// The age counts from when the node last knew that it had all committed entries, or all that the leader had
// applied. Heartbeats do not tell a follower that.
//
// A leader has age 0 while a majority answers it, though only Consistent proves that it still leads.
func (n *Node) Standing() (age time.Duration, ready bool) {
	if n.leadsWithAllApplied() {
		age = time.Since(n.lastFollowed())
		if age < 2*n.cfg.heartbeat() {
			age = 0
		}
		return age, true
	}
	current := n.lastFollowed()
	heard := n.inbox.upToDate.Load()
	if heard != nil && heard.at.After(current) {
		current = heard.at
	}
	if current.IsZero() {
		current = n.View().AppliedTime
	}
	waiting := n.firstUnapplied()
	if waiting != nil && waiting.AppendedAt.Before(current) { // by the leader's clock
		current = waiting.AppendedAt
	}
	if level := n.group.level.Load(); level != nil && level.After(current) {
		current = *level
	}
	age = max(time.Since(current), 0)
	isFollowing := n.LeaderID() != "" && !n.IsLeader()
	return age, isFollowing && age < steady && n.hasCaughtUp()
}

func (n *Node) leadsWithAllApplied() bool {
	return n.IsLeader() && n.lead.complete.Load() == n.Term()
}

// hasCaughtUp reports whether View has all that the cluster had committed when this node started.
func (n *Node) hasCaughtUp() bool {
	if n.lead.complete.Load() > 0 {
		return true
	}
	heard := n.inbox.upToDate.Load()
	if heard == nil {
		return false
	}
	waiting := n.firstUnapplied()
	return waiting == nil || waiting.Index > heard.firstCommit
}

// lastFollowed returns when a majority last took this node for its leader, or the zero time.
func (n *Node) lastFollowed() time.Time {
	if n.lead.complete.Load() == 0 {
		return time.Time{}
	}
	servers, _ := n.servers() // none if the node is closed
	var times []time.Time
	for _, server := range servers {
		switch {
		case server.Suffrage != raft.Voter:
		case string(server.ID) == n.cfg.ID:
			times = append(times, time.Now())
		default:
			times = append(times, n.group.contact(server.ID).followed)
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2]
}

// firstUnapplied returns the first committed command that View lacks, or nil. Raft's own
// count of applied entries runs ahead of the registry: it counts what was handed over.
func (n *Node) firstUnapplied() *raft.Log {
	committed := n.raft.CommitIndex()
	applied := max(n.View().AppliedIndex, n.lead.emptyUpTo.Load())
	entry := n.disk.nextCommand(applied, committed)
	if entry == nil {
		n.lead.emptyUpTo.Store(committed) // raft's own entries are looked at once
	}
	return entry
}

// nextCommand returns the first command after one index and up to another, or nil. It leaves out the
// entries that a snapshot has replaced.
func (l checkedLog) nextCommand(after, upTo uint64) *raft.Log {
	first, err := l.FirstIndex()
	if err != nil {
		return nil
	}
	for index := max(after+1, first); index <= upTo; index++ {
		var entry raft.Log
		if l.GetLog(index, &entry) != nil {
			return nil
		}
		if entry.Type == raft.LogCommand {
			return &entry
		}
	}
	return nil
}
