package raftnode

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"
)

// position names an entry of the log. Two logs that share a position are equal up to it.
type position struct {
	index uint64
	term  uint64
}

// compare orders the ends of two logs as raft does in an election.
func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.term, other.term), cmp.Compare(p.index, other.index))
}

func (p position) olderThan(other position) bool { return p.compare(other) < 0 }

// contradicts reports whether no log can hold both this position and the last one of a snapshot.
// It is false beyond the snapshot, where raft compares the logs itself.
func (p position) contradicts(snapshot position) bool {
	if p.index == snapshot.index {
		return p.term != snapshot.term
	}
	return p.index < snapshot.index && p.term > snapshot.term
}

// contradictsSnapshot reports whether any position in a request contradicts a snapshot.
func contradictsSnapshot(request *raft.AppendEntriesRequest, snapshot position) bool {
	previous := position{request.PrevLogEntry, request.PrevLogTerm}
	return previous.contradicts(snapshot) || slices.ContainsFunc(request.Entries, func(entry *raft.Log) bool {
		return position{entry.Index, entry.Term}.contradicts(snapshot)
	})
}

// lastIndexOf returns up to where a follower's log equals the leader's once it has accepted a request.
func lastIndexOf(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

// withoutOverlap returns a request without the part that a snapshot covers. Raft would look for that part in
// the log, and reject the request when it is not there. The request must not contradict the snapshot.
//
// The result also commits nothing beyond its own entries. Raft would commit up to the end of the follower's log,
// where entries of a deposed leader may still wait to be replaced.
func withoutOverlap(request *raft.AppendEntriesRequest, snapshot position) *raft.AppendEntriesRequest {
	rest := *request
	rest.LeaderCommitIndex = min(request.LeaderCommitIndex, lastIndexOf(request))
	if request.PrevLogEntry > snapshot.index {
		return &rest
	}
	rest.PrevLogEntry = 0 // raft then compares nothing
	rest.PrevLogTerm = 0
	rest.Entries = slices.DeleteFunc(slices.Clone(request.Entries), func(entry *raft.Log) bool {
		return entry.Index <= snapshot.index
	})
	return &rest
}
