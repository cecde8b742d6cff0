package raftnode

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// logStatus is the part of a node's status that a member without a log asks for.
type logStatus struct {
	// Term, LastIndex and LastTerm count what the node may have lost as if it still had it. Unknown says that it
	// is still asking for that itself.
	lostLog
	Voters []Server `json:"voters"`
}

// logStatus returns how far this node's log is.
func (n *Node) logStatus() *logStatus {
	lost := *n.guard.lost.Load()
	end := slices.MaxFunc([]position{n.lastPosition(), lost.end(), n.inbox.abandoned}, position.compare)
	servers, _ := n.servers() // none if the node is closed
	lost.Term = max(n.Term(), lost.Term)
	lost.LastIndex = end.index
	lost.LastTerm = end.term
	return &logStatus{lostLog: lost, Voters: n.votersOf(servers)}
}

// votersOf returns those of some members that have a vote, at their present addresses.
func (n *Node) votersOf(servers []raft.Server) (voters []Server) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, Server{ID: string(s.ID), RaftAddr: string(n.group.addresses.of(s.ID, s.Address))})
		}
	}
	return voters
}

// lastPosition returns the end of the log, or of the newest snapshot if that is later.
func (n *Node) lastPosition() position {
	stats := n.raft.Stats()
	ends := []position{positionIn(stats, "last_log"), positionIn(stats, "last_snapshot")}
	return slices.MaxFunc(ends, position.compare)
}

// positionIn reads a position from raft's statistics, the only place where raft gives it.
func positionIn(stats map[string]string, name string) position {
	index, _ := strconv.ParseUint(stats[name+"_index"], 10, 64)
	term, _ := strconv.ParseUint(stats[name+"_term"], 10, 64)
	return position{index, term}
}

// survey is what the other members say of their logs.
type survey struct {
	// self is the node that asked, and hasSnapshot says that it has lost only its log.
	self        Server
	hasSnapshot bool
	// ownVoters are those of its snapshot, or else the founders in its configuration.
	ownVoters []Server
	// answers are by member id, and all have a Log.
	answers map[string]nodeStatus
}

// survey asks every member that this node knows of, and then the voters that those name.
func (n *Node) survey(sender raft.ServerAddress) survey {
	s := survey{self: n.cfg.own(), ownVoters: n.votersOf(n.cfg.cluster("").Servers), answers: map[string]nodeStatus{}}
	s.self.ID = n.cfg.ID
	if snapshot, _ := n.store.snapshots.newest(); snapshot != nil { // the start has refused one that cannot be read
		s.hasSnapshot = true
		s.ownVoters = n.votersOf(snapshot.Configuration.Servers)
	}
	asked := map[string]bool{"": true, s.self.RaftAddr: true}
	n.askForLogs(slices.Concat(n.cfg.Servers, []Server{{RaftAddr: string(sender)}}), asked, s.answers)
	n.askForLogs(s.silent(), asked, s.answers)
	return s
}

// askForLogs asks those servers, all at once, whose addresses have not been asked yet. It adds to both maps.
func (n *Node) askForLogs(servers []Server, asked map[string]bool, answers map[string]nodeStatus) {
	var mu sync.Mutex // guards answers
	var wait sync.WaitGroup
	for _, server := range servers {
		if asked[server.RaftAddr] {
			continue
		}
		asked[server.RaftAddr] = true
		wait.Go(func() {
			status, err := n.stream.askStatus(n.stream.ctx, raft.ServerAddress(server.RaftAddr), 0)
			if err != nil || status.Log == nil || status.ID == n.cfg.ID {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[status.ID] = status
		})
	}
	wait.Wait()
}

// newest returns the answer with the newest log, or an empty one.
func (s survey) newest() logStatus {
	var newest logStatus
	for _, id := range slices.Sorted(maps.Keys(s.answers)) {
		if log := s.answers[id].Log; newest.end().olderThan(log.end()) {
			newest = *log
		}
	}
	return newest
}

// bound returns the newest log and the highest term among the answers.
func (s survey) bound() lostLog {
	newest := s.newest()
	lost := lostLog{LastIndex: newest.LastIndex, LastTerm: newest.LastTerm}
	for _, answer := range s.answers {
		lost.Term = max(lost.Term, answer.Log.Term)
	}
	return lost
}

// hasHadLeader reports whether a log has more than the first entry, which every founder writes by itself.
func (l logStatus) hasHadLeader() bool { return l.LastIndex > 1 }

// foundCluster reports whether the cluster is past its forming.
func (s survey) foundCluster() bool { return s.hasSnapshot || s.newest().hasHadLeader() }

// voters returns the cluster's voters as the newest log has them, if that says.
func (s survey) voters() []Server {
	if newest := s.newest(); newest.hasHadLeader() && len(newest.Voters) > 0 {
		return newest.Voters
	}
	return s.ownVoters
}

// silent returns the other voters that have not answered.
func (s survey) silent() []Server {
	return slices.DeleteFunc(slices.Clone(s.voters()), func(voter Server) bool {
		_, answered := s.answers[voter.ID]
		return answered || voter.ID == s.self.ID
	})
}

// check returns why the answers are not enough to bound what this node has lost, or nil.
func (s survey) check() error {
	voters := s.voters()
	silent := s.silent()
	majority := len(voters)/2 + 1
	if !s.foundCluster() {
		// A majority of empty folders is a new cluster, or one that has lost its data anyway.
		hasMajority := len(s.answers) > 0 && len(voters)-len(silent) >= majority
		if s.self.Join || !hasMajority {
			return errors.New("this member is empty, and too few others have answered to form a cluster")
		}
		return nil
	}
	// Every majority that this node was part of must have another member that answers and remembers.
	withoutMemory := len(silent)
	for _, voter := range voters {
		answer, answered := s.answers[voter.ID]
		if voter.ID == s.self.ID || (answered && answer.Log.Unknown) {
			withoutMemory++
		}
	}
	// The leader may still count this node's acknowledgement of an entry that it has sent to nobody else yet.
	leaderIsSilent := slices.ContainsFunc(silent, s.isNamedLeader)
	if len(silent) == 0 || (withoutMemory < majority && !leaderIsSilent) {
		return nil
	}
	var ids []string
	for _, voter := range silent {
		ids = append(ids, voter.ID)
	}
	return fmt.Errorf("it has no raft log, and must hear from the others before it votes: start coordinator %s",
		strings.Join(ids, " and "))
}

// isNamedLeader reports whether any member that has answered follows a server.
func (s survey) isNamedLeader(server Server) bool {
	for _, answer := range s.answers {
		if answer.Leader == server.ID {
			return true
		}
	}
	return false
}
