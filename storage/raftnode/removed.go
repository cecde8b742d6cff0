package raftnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
)

// The members that Recover removes still have a majority of the old cluster. If they start again, they elect a
// leader, whose term soon overtakes that of the recovered cluster. Raft would follow it.
//
// A recovery continues the log at an index far beyond the old one (registry.View.Restored), and every later member
// gets that index with the state. So a node refuses anybody who is no member and whose log ends before it. And a node
// that finds itself in that position ends, and does not start again with that data.

// errRemoved is returned to a sender that a recovery has removed.
var errRemoved = errors.New("the sender was removed from this cluster")

// askRemovedEvery is how often a node asks the members that it does not hear from whether they still count it.
const askRemovedEvery = 2 * time.Second

// senderOf returns who sent a request, and an index that the sender's log is known to reach.
func senderOf(request any) (id raft.ServerID, reaches uint64) {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return raft.ServerID(r.ID), max(lastIndexOf(r), r.LeaderCommitIndex)
	case *raft.InstallSnapshotRequest:
		return raft.ServerID(r.ID), r.LastLogIndex
	case *raft.RequestVoteRequest:
		return raft.ServerID(r.ID), r.LastLogIndex
	case *raft.RequestPreVoteRequest:
		return raft.ServerID(r.ID), r.LastLogIndex
	case *raft.TimeoutNowRequest:
		return raft.ServerID(r.ID), 0
	}
	return "", 0
}

// refuseRemoved fails for a request from a removed member. A leader that was added while this node was away is no
// member here either. Its heartbeats are refused, but its entries pass, and they make it one.
func (n *Node) refuseRemoved(request any) error {
	sender, reaches := senderOf(request)
	r := n.group.raft.Load()
	if r == nil || reaches >= n.View().Restored {
		return nil
	}
	members := r.GetConfiguration().Configuration().Servers
	if slices.ContainsFunc(members, func(s raft.Server) bool { return s.ID == sender }) {
		return nil
	}
	return errRemoved
}

// hasRemoved reports whether the node with this status went on without a member whose log ends at lastIndex.
func (s nodeStatus) hasRemoved(id string, lastIndex uint64) bool {
	return lastIndex < s.Restored && len(s.Members) > 0 && !slices.Contains(s.Members, id)
}

// watchForRemoval ends the node once it learns that it was removed. It returns then, or when ctx ends.
func (n *Node) watchForRemoval(ctx context.Context) {
	for tick := time.Tick(askRemovedEvery); !n.disk.isBroken(); {
		var asking sync.WaitGroup
		for _, member := range n.unheardMembers() {
			asking.Go(func() { n.askIfRemoved(ctx, member) })
		}
		asking.Wait()
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// unheardMembers returns the other members that may have gone on without this node: all but its leader, and
// those that follow it.
func (n *Node) unheardMembers() []Server {
	return slices.DeleteFunc(n.Servers(), func(s Server) bool {
		follows := time.Since(n.group.contact(raft.ServerID(s.ID)).last) < n.cfg.heartbeat()
		return s.ID == n.cfg.ID || s.ID == n.LeaderID() || follows
	})
}

func (n *Node) askIfRemoved(ctx context.Context, member Server) {
	theirs, err := n.stream.ask(ctx, raft.ServerAddress(member.RaftAddr), statusRequest{Brief: true})
	if err != nil || theirs.ID != member.ID || !theirs.hasRemoved(n.cfg.ID, n.raft.LastIndex()) {
		return
	}
	err = atomicfile.WriteFile(removedFile(n.cfg.DataDir), []byte(member.ID+"\n"), 0o640)
	n.disk.end(errors.Join(explainRemoval(n.cfg, member.ID), err))
}

// removedFile names the member that has told this node of its removal. Without it, the removed members could form
// their old cluster again whenever the recovered one is out of reach.
func removedFile(dir string) string { return filepath.Join(dir, "removed") }

// checkNotRemoved fails for a node that has learned of its removal before this start.
func checkNotRemoved(cfg Config) error {
	toldBy, err := os.ReadFile(removedFile(cfg.DataDir))
	if err != nil {
		return nil // opening the folder reports what else is wrong with it
	}
	return explainRemoval(cfg, strings.TrimSpace(string(toldBy)))
}

func explainRemoval(cfg Config, toldBy string) error {
	return fmt.Errorf("coordinator %s was removed from the cluster, which %s has continued without it. "+
		"To add it again, move %s away, set join: true on its own entry, start it, and run "+
		"fleetctl cluster join %[1]s --config FILE. If you have undone the recovery, delete %[4]s instead",
		cfg.ID, toldBy, cfg.DataDir, removedFile(cfg.DataDir))
}
