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
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The members that Recover removes still have a majority of the old cluster. If they start again, they elect a
// leader, whose term soon overtakes that of the recovered cluster. Raft would follow it.
//
// A recovery continues the log at an index far beyond the old one (registry.View.Restored), and every later member
// gets that index with the state. So a node refuses anybody who is no member and whose log ends before it. And a node
// that finds itself in that position ends, and does not start again with that data. No list of the removed members
// is needed. But until they reach the recovered cluster, two of them can still take writes.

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
	isMember := slices.ContainsFunc(members, func(s raft.Server) bool { return s.ID == sender })
	if isMember || n.mayLeadWithoutRestore(sender) {
		return nil
	}
	return errRemoved
}

// hasRemoved reports whether the node with this status went on without a member whose log ends at lastIndex.
func (s nodeStatus) hasRemoved(id string, lastIndex uint64) bool {
	return lastIndex < s.Restored && len(s.Members) > 0 && !slices.Contains(s.Members, id)
}

// committedRestore returns view.Restored, or 0 while the cluster may have gone on without that restore (abandon.go).
// A leader that was deposed during a restore hears of no new members, which must not take that for their removal.
func (n *Node) committedRestore(view registry.View) uint64 {
	hasCommittedSince := max(view.AppliedIndex, n.raft.CommitIndex()) > view.Restored
	isOwnMajority := len(n.Servers()) == 1 // as after a recovery
	if hasCommittedSince || isOwnMajority {
		return view.Restored
	}
	return 0
}

// watchForRemoval ends the node once it learns that a recovery has removed it. It returns then, or when ctx ends.
// Any other removal it only notes, for WasRemoved.
func (n *Node) watchForRemoval(ctx context.Context) {
	for tick := time.Tick(askRemovedEvery); !n.disk.isBroken(); {
		var asking sync.WaitGroup
		members := n.unheardMembers()
		answers := make([]nodeStatus, len(members))
		for i, member := range members {
			asking.Go(func() { answers[i] = n.askIfRemoved(ctx, member) })
		}
		asking.Wait()
		n.noteMembership(answers)
		n.noteLeaders(answers)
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

// AppendEntries sends entries or a heartbeat. A leader that is refused finds out at once whether it was removed.
func (t inboxTransport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	err := t.watchedTransport.AppendEntries(id, at, request, response)
	node := t.inbox.node
	isRefused := err != nil && err.Error() == errRemoved.Error() // only an error's text crosses the network
	if !isRefused || node.group.raft.Load() == nil {
		return err
	}
	for _, member := range node.Servers() {
		if member.ID == string(id) {
			node.askIfRemoved(node.stream.ctx, member)
		}
	}
	return err
}

// askIfRemoved ends the node if a member has recovered without it. It returns that member's status, or an empty one.
func (n *Node) askIfRemoved(ctx context.Context, member Server) nodeStatus {
	theirs, err := n.stream.ask(ctx, raft.ServerAddress(member.RaftAddr), statusRequest{Brief: true})
	if err != nil || theirs.ID != member.ID {
		return nodeStatus{}
	}
	if theirs.hasRemoved(n.cfg.ID, n.raft.LastIndex()) {
		n.endAsRemoved(theirs)
	}
	return theirs
}

func (n *Node) endAsRemoved(theirs nodeStatus) {
	if n.disk.isSealed.Swap(true) {
		return // another member has told it
	}
	view, err := n.store.applyAll() // just after a start, View lacks the end of the log
	if err != nil {
		view = n.View()
	}
	lost := describeLostWrites(view, theirs.NewestKept)
	err = atomicfile.WriteFile(removedFile(n.cfg.DataDir), []byte(theirs.ID+"\n"+lost+"\n"), 0o640)
	n.disk.end(errors.Join(explainRemoval(n.cfg, theirs.ID, lost), err))
}

// newestKeptSweep returns when the newest sweep from before the last recovery was submitted, or the zero time.
func newestKeptSweep(view registry.View) (newest time.Time) {
	for _, sweep := range view.Sweeps {
		if sweep.Index < view.Restored && sweep.Submitted.After(newest) {
			newest = sweep.Submitted
		}
	}
	return newest
}

// describeLostWrites says what a removed member with this state may have acknowledged in vain. It always warns,
// because only sweeps can be compared, and there are other writes.
func describeLostWrites(view registry.View, newestKept time.Time) string {
	text := "Any writes that it took since the two parted are not in the fleet, so repeat them"
	if !view.AppliedTime.IsZero() {
		text += " (its last write is from " + view.AppliedTime.UTC().Format(time.DateTime) + " UTC)"
	}
	var lost []string
	for id, sweep := range view.Sweeps {
		if sweep.Submitted.After(newestKept) {
			lost = append(lost, string(id))
		}
	}
	if len(lost) == 0 {
		return text + "."
	}
	slices.Sort(lost)
	return text + ". Submit these sweeps again: " + strings.Join(lost, ", ") + "."
}

// removedFile names the member that has told this node of its removal, and in a second line what was lost. Without
// it, the removed members could form their old cluster again whenever the recovered one is out of reach.
func removedFile(dir string) string { return filepath.Join(dir, "removed") }

// CheckNotRemoved fails, as Open does, for a node that has learned of its removal. It needs only ID and DataDir.
func CheckNotRemoved(cfg Config) error {
	text, err := os.ReadFile(removedFile(cfg.DataDir))
	if err != nil {
		return nil // opening the folder reports what else is wrong with it
	}
	toldBy, lost, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	return explainRemoval(cfg, toldBy, lost)
}

func explainRemoval(cfg Config, toldBy, lost string) error {
	return fmt.Errorf("coordinator %s was removed from the cluster, which %s has continued without it. %s "+
		"To add it again, move %s away, set join: true on its own entry, start it, and run "+
		"fleetctl cluster join %[1]s --config FILE. If you have undone the recovery, delete %[5]s instead",
		cfg.ID, toldBy, lost, cfg.DataDir, removedFile(cfg.DataDir))
}
