package raftnode

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// AbilitiesTimeout is how long a node has to find out what it can do.
const AbilitiesTimeout = 5 * time.Second

// OfferAbilities sets what this node tells a leader that looks for a successor. test names the services that it
// can use now, and must return soon after its context ends. The names mean nothing to this package.
func (n *Node) OfferAbilities(test func(context.Context) []string) { n.group.abilities.Store(&test) }

func (n *Node) testAbilities(ctx context.Context) []string {
	test := n.group.abilities.Load()
	if test == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, AbilitiesTimeout)
	defer cancel()
	return (*test)(ctx)
}

// Successors asks the voters that follow this node and have caught up what they can do, and returns that by their
// ids.
func (n *Node) Successors(ctx context.Context) map[string][]string {
	servers, _ := n.servers() // none if the node is closed
	found := map[string][]string{}
	var mu sync.Mutex // guards found
	var asking sync.WaitGroup
	for _, voter := range n.votersOf(servers) {
		if voter.ID == n.cfg.ID {
			continue
		}
		asking.Go(func() {
			request := statusRequest{Brief: true, Abilities: true}
			theirs, err := n.stream.ask(ctx, raft.ServerAddress(voter.RaftAddr), request)
			follows := theirs.ID == voter.ID && theirs.Leader == n.cfg.ID
			isWell := theirs.Ready && theirs.Trouble == ""
			if err != nil || !follows || !isWell {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found[voter.ID] = theirs.Abilities
		})
	}
	asking.Wait()
	return found
}

// TransferTo is Transfer to one particular member.
func (n *Node) TransferTo(ctx context.Context, id string) error {
	members := n.Servers()
	at := slices.IndexFunc(members, func(s Server) bool { return s.ID == id })
	if at < 0 {
		return fmt.Errorf("transfer leadership: %w: %q", ErrNotMember, id)
	}
	return n.callAsLeader(ctx, "transfer leadership", func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(members[at].RaftAddr))
	})
}
