package raftnode

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// OfferFingerprint sets how this node sums up the settings that all members must share. The text means nothing to this
// package.
func (n *Node) OfferFingerprint(compute func() string) { n.group.fingerprint.Store(&compute) }

func (n *Node) ownFingerprint() string {
	compute := n.group.fingerprint.Load()
	if compute == nil {
		return ""
	}
	return (*compute)()
}

// Fingerprints asks all members for theirs, and returns them by id, with this node's own. It leaves out those that do
// not answer or offer none.
func (n *Node) Fingerprints(ctx context.Context) map[string]string {
	found := map[string]string{}
	var mu sync.Mutex // guards found
	var asking sync.WaitGroup
	for _, member := range n.Servers() {
		asking.Go(func() {
			fingerprint := n.askFingerprint(ctx, member)
			mu.Lock()
			defer mu.Unlock()
			if fingerprint != "" {
				found[member.ID] = fingerprint
			}
		})
	}
	asking.Wait()
	return found
}

func (n *Node) askFingerprint(ctx context.Context, member Server) string {
	if member.ID == n.cfg.ID {
		return n.ownFingerprint()
	}
	theirs, err := n.stream.ask(ctx, raft.ServerAddress(member.RaftAddr), statusRequest{Brief: true})
	if err != nil || theirs.ID != member.ID {
		return ""
	}
	return theirs.Fingerprint
}
