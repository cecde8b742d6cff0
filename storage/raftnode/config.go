package raftnode

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/validate"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Server is one member of the cluster.
type Server struct {
	// ID never changes; RaftAddr is how the others reach it now, host:port.
	ID       string `json:"id"`
	RaftAddr string `json:"raft_addr"`
	// Join is for a server that does not form the cluster but is added to it
	// by Node.Add: with an empty folder it waits for that.
	Join bool `json:"join,omitempty"`
}

// Config says how a node runs. ID and DataDir are needed; the zero value of the
// rest is a cluster of one.
type Config struct {
	// ID is this server's stable name.
	ID string
	// RaftAddr is where this node listens, host:port. Empty takes the own
	// entry of Servers, which is in any case what the others dial; for a
	// cluster of one it is a random port of the loopback interface.
	RaftAddr string
	// Listener is used instead of listening on RaftAddr, when it is already
	// open; the node closes it.
	Listener net.Listener
	// DataDir is this node's own folder; it is made when it is missing.
	DataDir string
	// Servers is the full list, the same on every node, this one included.
	// Empty is a cluster of this node alone. It forms the cluster at the
	// first start; later only its addresses count, where they are newer than
	// those that Add has written.
	Servers []Server
	// RemoveDeadAfter is how long a member may be silent before the leader
	// removes it, if enough others are well; 0 is 30 minutes, negative never.
	RemoveDeadAfter time.Duration
	// TLS secures the raft port, both ways: it needs a certificate that is
	// good as server and as client and names this node's host, and the
	// authority of the others'. One of that authority for a host that is no
	// member's is refused. Without TLS, whoever reaches the port can write to
	// the registry.
	TLS *tls.Config
	// CurrentTLS, if not nil, is asked for each new connection in place of TLS, so that
	// certificates can be replaced.
	CurrentTLS func() *tls.Config `json:"-"`
	// Heartbeat is how long a follower waits for its leader before it calls
	// an election; 0 is 250 ms, at which a crashed leader is replaced within
	// about half a second. Slow disks or far machines want more.
	Heartbeat time.Duration
	// keep replaces how often a leader checks its members; only tests set it.
	keep keep
	// build is the newest command version that this node applies; only tests set it, to play an older build.
	build int
	// lagAfter replaces lagLimit; only tests set it.
	lagAfter time.Duration
	// Logger takes what raft has to say; nil discards it.
	Logger *slog.Logger
	// Registerer takes the node's metrics until it is closed; nil takes none.
	Registerer prometheus.Registerer
}

// Limits that raftnode fixes.
const (
	// snapshotEvery is after how many entries a snapshot is taken. A registry is
	// written to a few times a minute, so that is hours of log and less than a
	// second of replay. A large state waits for more: paceSnapshots.
	snapshotEvery = 2048
	// MaxEntry is the most bytes that a command may have in the log, packed.
	// 10,000 cells need less than 512 KiB. The log's own limit is 64 MiB, but
	// an entry has to reach the followers well within one election.
	MaxEntry = 4 << 20
	// retained snapshots: one to fall back to when the newest is damaged.
	retained = 2
	// trailing entries stay in the log behind a snapshot: enough for a
	// follower that was away for a while, and for the older snapshot to meet
	// the log as long as fewer entries lie between the two.
	trailing = 10_240
	// segmentSize is allocated on disk at once; a log shrinks by whole ones.
	segmentSize = 8 << 20
	// ioTimeout ends a call to another server that does not answer.
	ioTimeout = 10 * time.Second
)

// Validate reports everything that is wrong with c, at once.
func (c Config) Validate() error {
	var errs validate.Problems
	errs.AddIf(c.ID == "", "raft: ID is missing")
	errs.AddIf(c.DataDir == "", "raft: DataDir is missing")
	errs.AddIf(c.Heartbeat < 0 || c.Heartbeat > 0 && c.Heartbeat < 50*time.Millisecond,
		"raft: Heartbeat %s is below 50ms", c.Heartbeat)
	ids, addrs := map[string]bool{}, map[string]bool{}
	for _, s := range c.Servers {
		errs.AddIf(s.ID == "" || ids[s.ID], "raft: server id %q is empty or listed twice", s.ID)
		if _, _, err := net.SplitHostPort(s.RaftAddr); err != nil || addrs[s.RaftAddr] {
			errs.Add("raft: address %q of server %q is not host:port or is listed twice", s.RaftAddr, s.ID)
		}
		ids[s.ID], addrs[s.RaftAddr] = true, true
	}
	errs.AddIf(len(c.Servers) > 0 && !ids[c.ID],
		"raft: servers do not list this node, %q; the list must be the same on every node", c.ID)
	return errors.Join(errs...)
}

// listenAddr is where to listen.
func (c Config) listenAddr() string {
	return cmp.Or(c.RaftAddr, c.own().RaftAddr, "127.0.0.1:0")
}

// own is this node's entry of Servers, zero for a cluster of one.
func (c Config) own() Server {
	if i := slices.IndexFunc(c.Servers, func(s Server) bool { return s.ID == c.ID }); i >= 0 {
		return c.Servers[i]
	}
	return Server{}
}

// cluster is the configuration to form, addr being this node's real address.
func (c Config) cluster(addr string) raft.Configuration {
	servers := c.Servers
	if len(servers) == 0 {
		servers = []Server{{ID: c.ID, RaftAddr: addr}}
	}
	var out raft.Configuration
	for _, s := range servers {
		if !s.Join {
			out.Servers = append(out.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.RaftAddr)})
		}
	}
	return out
}

// keep says how often a leader looks at its members, and how often it compares their states.
type keep struct{ every, compareEvery time.Duration }

func (c Config) applies() int { return cmp.Or(c.build, registry.NewestCommandVersion()) }

func (c Config) lookEvery() time.Duration { return cmp.Or(c.keep.every, 4*c.heartbeat()) }

func (c Config) compareEvery() time.Duration { return cmp.Or(c.keep.compareEvery, 15*time.Second) }

func (c Config) lagLimit() time.Duration { return cmp.Or(c.lagAfter, lagLimit) }

func (c Config) removeDeadAfter() time.Duration {
	return cmp.Or(c.RemoveDeadAfter, 30*time.Minute)
}

// minVoters is the size that the cluster is meant to have. Of an even number of servers, one replaces another.
// Otherwise it is the number of founders. If that is even, one more has Join only because it has come back empty.
func (c Config) minVoters() int {
	size := len(c.cluster("").Servers)
	switch {
	case len(c.Servers) >= 4 && len(c.Servers)%2 == 0:
		size = len(c.Servers) - 1
	case size%2 == 0 && size < len(c.Servers):
		size++
	}
	return size
}

func (c Config) heartbeat() time.Duration { return cmp.Or(c.Heartbeat, 250*time.Millisecond) }

func (c Config) raft(logger hclog.Logger) *raft.Config {
	heartbeat := c.heartbeat()
	out := raft.DefaultConfig() // pre-vote is on
	out.LocalID = raft.ServerID(c.ID)
	out.HeartbeatTimeout, out.ElectionTimeout, out.LeaderLeaseTimeout = heartbeat, heartbeat, heartbeat
	out.CommitTimeout = min(out.CommitTimeout, heartbeat/5)
	out.BatchApplyCh = true
	out.SnapshotThreshold = snapshotEvery
	out.SnapshotInterval = 30 * time.Second
	out.TrailingLogs = trailing
	out.NoLegacyTelemetry = true
	out.Logger = logger
	return out
}
