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

	"github.com/oomfleet/oomfleet/internal/base/lists"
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
	// Brief leaves out the hash, and Abilities asks for a test of those.
	Brief     bool `json:"brief,omitempty"`
	Abilities bool `json:"abilities,omitempty"`
}

// timeout bounds the request, with its answer.
func (q statusRequest) timeout() time.Duration {
	if q.Abilities {
		return statusTimeout + AbilitiesTimeout
	}
	return statusTimeout
}

// nodeStatus is how a node stands, as it says itself.
type nodeStatus struct {
	ID      string        `json:"id"`
	State   string        `json:"state"`
	Leader  string        `json:"leader"`
	Formed  bool          `json:"formed"` // it has a list of members
	Applied uint64        `json:"applied_index"`
	Hash    string        `json:"hash"` // at Applied; empty where it is late
	Age     time.Duration `json:"age_ns"`
	Ready   bool          `json:"ready"`
	// Applies is the newest command version of its build.
	Applies int `json:"applies,omitempty"`
	// Trouble is what a person has to do for it to go on; empty for nothing.
	Trouble string `json:"trouble,omitempty"`
	// Log is nil only in the answer of a release that is too old to take part.
	Log *logStatus `json:"log,omitempty"`

	// Restored is the index from which the log goes on since the last recovery or restore, once that is known to be
	// committed. Now is the node's clock.
	Members   []string  `json:"members,omitempty"`
	Restored  uint64    `json:"restored,omitempty"`
	Now       time.Time `json:"now,omitzero"`
	Abilities []string  `json:"abilities,omitempty"`
	// NewestKept is the result of newestKeptSweep.
	NewestKept time.Time `json:"newest_kept,omitzero"`
	// Fingerprint is the result of ownFingerprint.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// trouble says what a person has to do for this node to go on, or is empty.
func (n *Node) trouble() string {
	return cmp.Or(n.group.unwritten.trouble(n.cfg.DataDir), n.guard.trouble(), n.group.versions.trouble())
}

// status answers a request, once this node has applied its At or a second has passed.
func (n *Node) status(ctx context.Context, q statusRequest) nodeStatus {
	if q.At > 0 {
		select {
		case <-n.Changed(q.At - 1):
		case <-time.After(statusTimeout / 2):
		case <-ctx.Done():
		}
	}
	out := nodeStatus{ID: n.cfg.ID, Applies: n.cfg.applies()}
	if q.Abilities {
		out.Abilities = n.testAbilities(ctx)
	}
	view := n.View()
	if !q.Brief && isWorthHashing(view.Records.Len(), view.AppliedTime, time.Now()) {
		hashCtx, cancel := context.WithTimeout(ctx, hashTimeout)
		defer cancel()
		out.Hash, _ = n.Hashes(hashCtx, view)
	}
	out.Applied = view.AppliedIndex
	out.Restored = n.committedRestore(view)
	out.NewestKept = newestKeptSweep(view)
	out.Age, out.Ready = n.Standing()
	out.State = n.raft.State().String()
	out.Leader = n.LeaderID()
	out.Members = n.memberIDs()
	out.Formed = len(out.Members) > 0
	out.Trouble = n.trouble()
	out.Log = n.logStatus()
	out.Now = time.Now()
	out.Fingerprint = n.ownFingerprint()
	return out
}

func (n *Node) memberIDs() []string {
	return lists.Map(n.Servers(), func(s Server) string { return s.ID })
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
	if err := conn.SetDeadline(time.Now().Add(q.timeout())); err != nil {
		return
	}
	_ = json.NewEncoder(conn).Encode((*status)(s.ctx, q)) // who asked sees the connection end
}

// askStatus asks the node at an address how it stands, once it has applied atLeast.
func (s *stream) askStatus(ctx context.Context, at raft.ServerAddress, atLeast uint64) (nodeStatus, error) {
	return s.ask(ctx, at, statusRequest{At: atLeast})
}

func (s *stream) ask(ctx context.Context, at raft.ServerAddress, q statusRequest) (out nodeStatus, err error) {
	conn, err := s.Dial(at, statusTimeout)
	if err != nil {
		return out, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()
	end, _ := ctx.Deadline()
	if err := conn.SetDeadline(end); err != nil {
		return out, err
	}
	text, _ := json.Marshal(q) // numbers and booleans always marshal
	if _, err := conn.Write(append(append([]byte{statusByte}, text...), '\n')); err != nil {
		return out, fmt.Errorf("ask %s: %w", at, err)
	}
	if err := json.NewDecoder(io.LimitReader(conn, 64<<10)).Decode(&out); err != nil {
		return out, fmt.Errorf("the answer of %s: %w", at, err)
	}
	return out, nil
}
