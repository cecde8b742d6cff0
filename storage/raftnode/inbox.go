package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

var (
	// errRestart ends a node whose folder is in order, but whose memory holds what the cluster has discarded.
	errRestart = errors.New("restart this coordinator, and it catches up with the leader")
	// errOtherHistory is returned to a leader whose log contradicts this node's snapshot.
	errOtherHistory = errors.New("the member's snapshot contradicts the leader's log")
)

// inbox passes the other members' requests to raft, one at a time, and makes it safe to receive one late or twice.
//
// Raft 1.8 alone is not (hashicorp/raft#697). A follower rejects entries that begin within its snapshot, so one
// lost reply makes the leader send the snapshot again. Installing it empties the log, while raft goes on believing
// in the entries that were there: it never accepts another, and panics under the next leader.
type inbox struct {
	node       *Node
	requests   <-chan raft.RPC // from the network
	heartbeats chan raft.RPC   // those that must not overtake the requests
	snapshots  chan raft.RPC   // those that have been received whole
	toRaft     chan raft.RPC
	joined     chan struct{} // closed when run has ended

	// abandoned is store.abandoned.
	abandoned position
	// upToDate is nil until this node has had all that a leader had committed.
	upToDate atomic.Pointer[upToDate]
	// arrivals belongs to the goroutine of run.
	arrivals arrivals
}

func newInbox(n *Node, requests <-chan raft.RPC) *inbox {
	return &inbox{
		node:       n,
		abandoned:  n.store.abandoned,
		requests:   requests,
		heartbeats: make(chan raft.RPC),
		snapshots:  make(chan raft.RPC),
		toRaft:     make(chan raft.RPC),
		joined:     make(chan struct{}),
	}
}

// run answers requests until the node is closed or cannot go on.
func (in *inbox) run() {
	defer close(in.joined)
	var receiving sync.WaitGroup
	defer receiving.Wait()
	for !in.node.disk.isBroken() {
		select {
		case rpc := <-in.requests:
			if request, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest); isSnapshot {
				receiving.Go(func() { in.receiveSnapshot(rpc, request.Size) })
				continue
			}
			rpc.Respond(in.answer(rpc))
		case rpc := <-in.snapshots:
			rpc.Respond(in.answer(rpc))
		case rpc := <-in.heartbeats:
			rpc.Respond(in.answerHeartbeat(rpc.Command))
		case <-in.node.stream.ctx.Done():
			return
		}
	}
}

// receiveSnapshot reads a snapshot into memory, and only then passes it on. Raft would read it on its main goroutine
// and without a deadline, so a sender that fell silent would keep this node out of all elections. A packed snapshot
// is much smaller than the state that it holds.
func (in *inbox) receiveSnapshot(rpc raft.RPC, size int64) {
	state, err := io.ReadAll(rpc.Reader)
	if err == nil && int64(len(state)) != size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		rpc.Respond(nil, fmt.Errorf("receive snapshot: %w", err))
		return
	}
	rpc.Reader = bytes.NewReader(state)
	select {
	case in.snapshots <- rpc:
	case <-in.node.stream.ctx.Done():
	}
}

// receive returns why this node must not act on another's request, or nil.
func (in *inbox) receive(request any) error {
	if err := in.node.refuseRemoved(request); err != nil {
		return err
	}
	return in.admit(request)
}

func (in *inbox) answer(rpc raft.RPC) (any, error) {
	if err := in.receive(rpc.Command); err != nil {
		return nil, err
	}
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return in.appendEntries(request)
	case *raft.InstallSnapshotRequest:
		return in.installSnapshot(request, rpc.Reader)
	default:
		return in.askRaft(request, nil)
	}
}

func (in *inbox) answerHeartbeat(request any) (any, error) {
	if err := in.receive(request); err != nil {
		return nil, err
	}
	return in.askRaft(request, nil)
}

// askRaft hands raft a request and waits for the response.
func (in *inbox) askRaft(request any, body io.Reader) (any, error) {
	responses := make(chan raft.RPCResponse, 1)
	select {
	case in.toRaft <- raft.RPC{Command: request, Reader: body, RespChan: responses}:
	case <-in.node.stream.ctx.Done():
		return nil, registry.ErrClosed
	}
	select {
	case response := <-responses:
		return response.Response, response.Error
	case <-in.node.stream.ctx.Done():
		return nil, registry.ErrClosed
	}
}

// newestSnapshot returns the end of the newest snapshot that raft has applied.
func (in *inbox) newestSnapshot() position { return positionIn(in.node.raft.Stats(), "last_snapshot") }

func (in *inbox) appendEntries(request *raft.AppendEntriesRequest) (any, error) {
	if request.Term < in.node.Term() {
		return in.askRaft(request, nil) // raft tells the sender that it was deposed
	}
	in.arrivals.note(time.Now())
	snapshot := in.newestSnapshot()
	if contradictsSnapshot(request, snapshot) {
		in.node.abandonRestore()
		return nil, errOtherHistory
	}
	answer, err := in.askRaft(withoutOverlap(request, snapshot), nil)
	if err != nil {
		return answer, err
	}
	if answer.(*raft.AppendEntriesResponse).Success {
		in.noteUpToDate(request, snapshot)
	}
	return answer, nil
}

// installSnapshot installs a snapshot unless this node has its last entry already. In that case it keeps its log,
// as the Raft paper says (figure 13), because the leader may count on the entries that follow.
func (in *inbox) installSnapshot(request *raft.InstallSnapshotRequest, state io.Reader) (any, error) {
	end := position{request.LastLogIndex, request.LastLogTerm}
	held, err := in.holds(end, request)
	if err != nil {
		return nil, err
	}
	if held {
		return &raft.InstallSnapshotResponse{Term: request.Term, Success: true}, nil
	}
	lastIndex := in.node.raft.LastIndex()
	answer, err := in.askRaft(request, state)
	if err != nil {
		return answer, err
	}
	if answer.(*raft.InstallSnapshotResponse).Success && lastIndex >= end.index {
		// Only a new start makes raft forget the entries that it has just deleted.
		in.node.disk.end(fmt.Errorf("the leader's snapshot replaced entries that were never committed: %w", errRestart))
	}
	return answer, nil
}

// holds asks raft, in the name of a snapshot's sender, whether this node has the snapshot's last entry.
// It is false if the sender was deposed.
func (in *inbox) holds(end position, from *raft.InstallSnapshotRequest) (bool, error) {
	snapshot := in.newestSnapshot()
	if end.contradicts(snapshot) {
		return false, nil
	}
	probe := &raft.AppendEntriesRequest{
		RPCHeader:    from.RPCHeader,
		Term:         from.Term,
		PrevLogEntry: end.index,
		PrevLogTerm:  end.term,
	}
	answer, err := in.askRaft(withoutOverlap(probe, snapshot), nil)
	if err != nil {
		return false, err
	}
	return answer.(*raft.AppendEntriesResponse).Success, nil
}

// inboxTransport is a transport whose incoming requests go through an inbox.
type inboxTransport struct {
	watchedTransport
	inbox *inbox
}

// Consumer returns the channel from which raft takes requests.
func (t inboxTransport) Consumer() <-chan raft.RPC { return t.inbox.toRaft }

// SetHeartbeatHandler lets only those heartbeats bypass raft's main goroutine that change neither term nor role.
// A late one could otherwise raise the term under a leader that is writing an entry, and two different entries
// would have the same position (hashicorp/raft#695). A node that has ended answers none, so that
// the leader does not count on it.
func (t inboxTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	node := t.inbox.node
	t.watchedTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		r := node.group.raft.Load()
		following := r != nil && r.State() == raft.Follower && !node.disk.isBroken()
		isOfThisTerm := following && rpc.Command.(*raft.AppendEntriesRequest).Term == r.CurrentTerm()
		if isOfThisTerm && node.refuseRemoved(rpc.Command) == nil {
			handle(rpc)
			return
		}
		select {
		case t.inbox.heartbeats <- rpc:
		case <-node.stream.ctx.Done():
		}
	})
}
