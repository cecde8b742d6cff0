package raftnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft is safe only if a member remembers the entries that it has acknowledged and the votes that it has cast. One
// whose log was cleared, or whose folder was emptied, does not. It could elect a member that lacks a committed entry,
// vote twice in a term, or give a deposed leader a majority.
//
// So such a member first asks the others how far they are (survey.go), and takes no part until enough have answered.
// From then on it acts as if it had once had the newest of their logs and terms. A new member does the same, because
// it cannot tell its empty folder from an emptied one.

var (
	// errLogTooOld is returned to a candidate that may lack entries which this node once acknowledged.
	errLogTooOld = errors.New("the candidate's log may lack entries that this member has acknowledged and lost")
	// errTermTooOld is returned to a candidate or leader whose term this node may have voted in, or gone past.
	errTermTooOld = errors.New("this member may have voted in the same or a later term before it lost its log")
)

// lostLogKey is where the stable store keeps a lostLog, beside raft's term and vote.
const lostLogKey = "OOMFleetLostLog"

// lostLog is an upper bound on what a member had before it lost its log. The zero value means that it lost nothing.
// The bound is kept for good: once the member has caught up, raft's own rules are stricter.
type lostLog struct {
	// Unknown is set until enough other members have answered.
	Unknown bool `json:"unknown,omitempty"`
	// Term is the last term in which it may have voted.
	Term uint64 `json:"term,omitempty"`
	// LastIndex and LastTerm name the last entry that it may have acknowledged.
	LastIndex uint64 `json:"last_index,omitempty"`
	LastTerm  uint64 `json:"last_term,omitempty"`
}

func (l lostLog) end() position { return position{l.LastIndex, l.LastTerm} }

// readLostLog returns the stored bound. Without one, it is unknown for a folder that has seen no election.
func (s *store) readLostLog() (lost lostLog, err error) {
	text, err := s.log.Get([]byte(lostLogKey))
	if err != nil {
		return lost, err
	}
	if len(text) > 0 {
		err = json.Unmarshal(text, &lost)
		return lost, err
	}
	term, err := s.term()
	lost.Unknown = term <= 1 // the first election begins term 2
	return lost, err
}

func (s *store) writeLostLog(lost lostLog) error {
	text, _ := json.Marshal(lost) // numbers and a boolean always marshal
	if err := s.log.Set([]byte(lostLogKey), text); err != nil {
		return fmt.Errorf("note the lost entries in %s: %w", s.logDir(), err)
	}
	return nil
}

// lostLogGuard holds a node to its lostLog, and finds that out when it is first needed.
type lostLogGuard struct {
	node *Node
	lost atomic.Pointer[lostLog]
	// waits says which members of an existing cluster have yet to answer. It is nil if the node waits for none.
	waits atomic.Pointer[string]

	asking   sync.Mutex // is held during a survey, and guards the fields below
	failure  error      // why the last survey was not enough
	failedAt time.Time
}

func newLostLogGuard(n *Node) (*lostLogGuard, error) {
	lost, err := n.store.readLostLog()
	if err != nil {
		return nil, n.store.damaged(n.store.logDir(), err)
	}
	g := &lostLogGuard{node: n}
	g.lost.Store(&lost)
	return g, nil
}

// bound returns what this node may have lost, and asks the others if that is unknown. It fails while too few answer.
// sender is the address of the member whose request waits for this, or empty.
func (g *lostLogGuard) bound(sender raft.ServerAddress) (lostLog, error) {
	if lost := g.lost.Load(); !lost.Unknown {
		return *lost, nil
	}
	g.asking.Lock()
	defer g.asking.Unlock()
	if lost := g.lost.Load(); !lost.Unknown {
		return *lost, nil
	}
	// A new cluster's first election waits for this, so the pause must be shorter than one.
	if time.Since(g.failedAt) > g.node.cfg.heartbeat()/2 {
		g.failure = g.learn(g.node.survey(sender))
		g.failedAt = time.Now()
	}
	return *g.lost.Load(), g.failure
}

// learn stores the bound that a survey gives, or returns why it gives none.
func (g *lostLogGuard) learn(s survey) error {
	if err := s.check(); err != nil {
		g.noteWait(s, err)
		return err
	}
	lost := s.bound()
	if err := g.node.store.writeLostLog(lost); err != nil {
		g.node.disk.breaks(err)
		return err
	}
	g.lost.Store(&lost)
	g.waits.Store(nil)
	return nil
}

// noteWait tells the operator, unless the cluster is only being formed.
func (g *lostLogGuard) noteWait(s survey, why error) {
	if !s.foundCluster() {
		return
	}
	waits := why.Error()
	before := g.waits.Swap(&waits)
	if before == nil || *before != waits {
		g.node.logger.Warn("this coordinator takes no part in the cluster yet", "why", waits)
	}
}

// trouble says what a person has to do for a node that has lost its log, or is empty.
func (g *lostLogGuard) trouble() string {
	const lastResort = "; if that is gone for good, run fleetctl cluster recover on the one that has its data"
	if waits := g.waits.Load(); waits != nil {
		return *waits + lastResort
	}
	n := g.node
	hasNoLeader := n.LeaderID() == "" && time.Since(n.lead.lostAt()) > n.patience()
	if hasNoLeader && n.lastPosition().olderThan(g.lost.Load().end()) {
		return "it has lost raft entries, and votes only for a coordinator that has them: start the last leader" +
			lastResort
	}
	return ""
}

// isPast reports whether raft itself refuses a request of this term. It then tells the sender the present one.
func (in *inbox) isPast(term uint64) bool {
	r := in.node.group.raft.Load()
	return r != nil && term < r.CurrentTerm()
}

// checkLeader refuses a leader that this node may have deposed before it lost its log.
func (in *inbox) checkLeader(header raft.RPCHeader, term uint64) error {
	if in.isPast(term) {
		return nil
	}
	lost, err := in.node.guard.bound(raft.ServerAddress(header.Addr))
	if err == nil && term < lost.Term {
		return errTermTooOld
	}
	return err
}

// checkCandidate refuses a candidate, this node included, that this node could not have voted for with the log
// that it has lost, or with the restore that it has abandoned.
func (in *inbox) checkCandidate(header raft.RPCHeader, term uint64, last position) error {
	if in.isPast(term) {
		return nil
	}
	lost, err := in.node.guard.bound(raft.ServerAddress(header.Addr))
	switch {
	case err != nil:
		return err
	case last.olderThan(lost.end()), last.olderThan(in.abandoned):
		return errLogTooOld
	case term <= lost.Term:
		return errTermTooOld
	}
	return nil
}

// RequestVote asks another member for its vote.
func (t inboxTransport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	if err := t.inbox.admit(request); err != nil {
		return err
	}
	return t.watchedTransport.RequestVote(id, to, request, response)
}

// RequestPreVote asks another member whether it would give its vote.
func (t inboxTransport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse,
) error {
	if err := t.inbox.admit(request); err != nil {
		return err
	}
	return t.watchedTransport.RequestPreVote(id, to, request, response)
}

// admit returns why this node must not act on a request, or nil.
func (in *inbox) admit(request any) error {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return in.checkLeader(r.RPCHeader, r.Term)
	case *raft.InstallSnapshotRequest:
		return in.checkLeader(r.RPCHeader, r.Term)
	case *raft.RequestVoteRequest:
		return in.checkCandidate(r.RPCHeader, r.Term, position{r.LastLogIndex, r.LastLogTerm})
	case *raft.RequestPreVoteRequest:
		return in.checkCandidate(r.RPCHeader, r.Term, position{r.LastLogIndex, r.LastLogTerm})
	case *raft.TimeoutNowRequest: // it makes this node a candidate at once
		return in.checkCandidate(r.RPCHeader, in.node.Term()+1, in.node.lastPosition())
	}
	return nil
}
