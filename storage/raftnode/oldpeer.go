package raftnode

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// A coordinator that is older than the last release would stop at the first entry that this build writes. So a node
// does not start beside one, and one that meets it later writes nothing until it is gone.

// CheckPeers asks the other servers of a configuration for their versions, and fails with a registry.OldMemberError if
// one is too old. It passes over those that do not answer. Call it before Open, so that the folder stays as it is.
func CheckPeers(ctx context.Context, cfg Config) error {
	dialer := &stream{ctx: ctx, tls: cfg.currentTLS, conns: map[net.Conn]bool{}}
	refusals := make([]error, len(cfg.Servers))
	var asking sync.WaitGroup
	for i, peer := range cfg.Servers {
		if peer.ID != cfg.ID {
			asking.Go(func() { _, refusals[i] = dialer.checkPeer(ctx, peer) })
		}
	}
	asking.Wait()
	return cmp.Or(refusals...)
}

// currentTLS returns what secures a new connection, or nil.
func (c Config) currentTLS() *tls.Config {
	if c.CurrentTLS != nil {
		return c.CurrentTLS()
	}
	return c.TLS
}

func (s *stream) checkPeer(ctx context.Context, peer Server) (hasAnswered bool, refusal error) {
	theirs, err := s.ask(ctx, raft.ServerAddress(peer.RaftAddr), statusRequest{Brief: true})
	if err != nil || theirs.ID != peer.ID {
		return false, nil
	}
	return true, registry.CheckPeer(peer.ID, theirs.Applies)
}

// peerVersions is what a running node has learned of the other members' releases.
type peerVersions struct {
	// recent has the ids of those that are new enough as its keys.
	recent sync.Map
	// refusal is what noteOldPeer has found last, or nil.
	refusal atomic.Pointer[string]
}

func (p *peerVersions) trouble() string { return *cmp.Or(p.refusal.Load(), new("")) }

// checkPeers is CheckPeers for the members that this node hears from: its leader, or its followers. What the registry
// has of a member's version would not do, since that may be from before the member was stopped for the upgrade.
func (n *Node) checkPeers(ctx context.Context) error {
	recent := &n.group.versions.recent
	for _, peer := range n.Servers() {
		_, isRecent := recent.Load(peer.ID)
		follows := time.Since(n.group.contact(raft.ServerID(peer.ID)).last) < n.patience()
		isHeard := follows || peer.ID == n.LeaderID()
		if peer.ID == n.cfg.ID || isRecent || !isHeard {
			continue
		}
		hasAnswered, refusal := n.stream.checkPeer(ctx, peer)
		if refusal != nil {
			return refusal
		}
		if hasAnswered {
			recent.Store(peer.ID, true)
		}
	}
	return nil
}

// noteOldPeer tells the operator of a member that is too old, in the log and in this node's status.
func (n *Node) noteOldPeer(ctx context.Context) {
	refusal := n.checkPeers(ctx)
	if refusal == nil {
		n.group.versions.refusal.Store(nil)
		return
	}
	if n.group.versions.refusal.Swap(new(refusal.Error())) == nil {
		n.logger.Error("this coordinator writes nothing while an old one is running", "error", refusal)
	}
}
