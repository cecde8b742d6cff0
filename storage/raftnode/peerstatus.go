package raftnode

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// statusByte begins a connection to the raft port on which nodes ask each other how
// they stand. Raft's own calls begin with small numbers. With TLS it is as guarded
// as raft.
const statusByte = 0xF0

// statusTimeout bounds a request for a status, waiting included.
const statusTimeout = 2 * time.Second

// statusRequest asks a node how it stands, once it has applied At.
type statusRequest struct {
	At uint64 `json:"at,omitempty"`
	// Late is always set: builds that are released wait for the state's hash without
	// it, longer than whoever asks.
	Late bool `json:"hash_may_be_late,omitempty"`
}

// nodeStatus is how a node stands, as it says itself.
type nodeStatus struct {
	ID      string        `json:"id"`
	State   string        `json:"state"`
	Leader  string        `json:"leader"`
	Formed  bool          `json:"formed"` // it has a list of members
	Applied uint64        `json:"applied_index"`
	Hash    string        `json:"state_hash"` // at Applied; empty where it is late
	Age     time.Duration `json:"age_ns"`
	Ready   bool          `json:"ready"`
	// Applies is the newest command version of its build.
	Applies int `json:"applies,omitempty"`
	// Trouble is what a person has to do for it to go on; empty for nothing.
	Trouble string `json:"trouble,omitempty"`
	// Log is nil up to release 0.8.0.
	Log *logStatus `json:"log,omitempty"`
}

// trouble says what a person has to do for this node to go on, or is empty.
func (n *Node) trouble() string {
	return cmp.Or(n.group.unwritten.trouble(n.cfg.DataDir), n.guard.trouble())
}

// status is how this node stands, once it has applied atLeast or a second has passed.
func (n *Node) status(ctx context.Context, atLeast uint64) nodeStatus {
	if atLeast > 0 {
		select {
		case <-n.Changed(atLeast - 1):
		case <-time.After(statusTimeout / 2):
		case <-ctx.Done():
		}
	}
	view := n.View()
	hashCtx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	hash, _ := n.Hashes(hashCtx, view)
	age, ready := n.Standing()
	return nodeStatus{ID: n.cfg.ID, State: n.raft.State().String(), Leader: n.LeaderID(), Applied: view.AppliedIndex, Hash: hash, Age: age, Ready: ready, Applies: n.cfg.applies(),
		Formed: len(n.Servers()) > 0, Trouble: n.trouble(), Log: n.logStatus()}
}

// answer reads one request and answers it; begun is what of it was read.
func (s *stream) answer(conn net.Conn, begun []byte) {
	status := s.status.Load()
	if status == nil {
		return // not open yet
	}
	if err := conn.SetDeadline(time.Now().Add(statusTimeout)); err != nil {
		return
	}
	var q statusRequest
	line, err := bufio.NewReaderSize(io.MultiReader(bytes.NewReader(begun), io.LimitReader(conn, 4<<10)), 1<<10).ReadBytes('\n')
	if err != nil || json.Unmarshal(line, &q) != nil {
		return
	}
	_ = json.NewEncoder(conn).Encode((*status)(s.ctx, q.At)) // who asked sees the connection end
}

// askStatus asks the node at an address how it stands, once it has applied atLeast.
func (s *stream) askStatus(ctx context.Context, at raft.ServerAddress, atLeast uint64) (out nodeStatus, err error) {
	conn, err := s.Dial(at, statusTimeout)
	if err != nil {
		return out, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	end, _ := ctx.Deadline()
	if err := conn.SetDeadline(end); err != nil {
		return out, err
	}
	text, _ := json.Marshal(statusRequest{At: atLeast, Late: true}) // a number and a boolean always marshal
	if _, err := conn.Write(append(append([]byte{statusByte}, text...), '\n')); err != nil {
		return out, fmt.Errorf("ask %s: %w", at, err)
	}
	if err := json.NewDecoder(io.LimitReader(conn, 64<<10)).Decode(&out); err != nil {
		return out, fmt.Errorf("the answer of %s: %w", at, err)
	}
	return out, nil
}
