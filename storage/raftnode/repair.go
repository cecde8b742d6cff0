package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// clearLog deletes all entries, and the note of how far they reached. The term and the vote stay.
func (s *store) clearLog() error {
	last, err := s.log.LastIndex()
	if err == nil && last > 0 {
		err = s.log.DeleteRange(0, last)
	}
	if err == nil {
		err = os.RemoveAll(s.reachedFile())
	}
	if err != nil {
		return fmt.Errorf("clear the log in %s: %w", s.logDir(), err)
	}
	return nil
}

// startFrom deletes the log, but only once it has read the snapshot that is all that remains then.
func (s *store) startFrom(snapshot *raft.SnapshotMeta) error {
	if _, err := s.readSnapshot(snapshot); err != nil {
		return err
	}
	return s.clearLog()
}

func (s *store) readSnapshot(snapshot *raft.SnapshotMeta) (*registry.Machine, error) {
	trial := &fsm{machine: registry.New()}
	_, state, err := s.snapshots.Open(snapshot.ID)
	if err == nil {
		err = errors.Join(trial.restore(state), state.Close())
	}
	if err != nil {
		file, _ := s.snapshots.lastOpened()
		return nil, s.damaged(file, err)
	}
	return trial.machine, nil
}

// finishInstall deletes a log that the newest snapshot has replaced. Raft does so right after it has stored a
// snapshot from the leader or from a backup, and a crash in between leaves a log that no entry can be added to.
func (s *store) finishInstall(newest *raft.SnapshotMeta) error {
	first, errFirst := s.log.FirstIndex()
	last, errLast := s.log.LastIndex()
	if err := cmp.Or(errFirst, errLast); err != nil {
		return s.damaged(s.logDir(), err)
	}
	if newest == nil || last == 0 {
		return nil
	}
	if last < newest.Index {
		return s.startFrom(newest)
	}
	var entry raft.Log
	if err := s.log.GetLog(max(first, newest.Index), &entry); err != nil {
		return s.damaged(s.logDir(), err)
	}
	if entry.Term < newest.Term || (position{entry.Index, entry.Term}).contradicts(endOf(newest)) {
		return s.startFrom(newest)
	}
	return nil
}

func endOf(snapshot *raft.SnapshotMeta) position { return position{snapshot.Index, snapshot.Term} }

// lostEntries reports whether the entries right after the newest snapshot are gone, although later ones were
// written or committed. That is how releases up to 0.7.0 left a follower that got one snapshot twice.
func (s *store) lostEntries(newest *raft.SnapshotMeta) bool {
	first, err := s.log.FirstIndex()
	if err != nil || newest == nil {
		return false
	}
	return first > newest.Index+1 || (first == 0 && s.reached() > newest.Index)
}

// refetchLostEntries makes a folder that has lost entries start from its snapshot, so that the leader sends them
// again. It does so only while the others have a leader, since otherwise the entries may be gone for good.
func (n *Node) refetchLostEntries(s *store) error {
	newest, err := s.snapshots.newest()
	if err != nil {
		return err
	}
	if !s.lostEntries(newest) || len(newest.Configuration.Servers) < 2 {
		return nil
	}
	leader, found := n.findLeader()
	if !found {
		return s.damaged(s.logDir(), fmt.Errorf("the entries after %d are missing; start the other coordinators "+
			"first, and this one fetches them from their leader when it starts", newest.Index))
	}
	n.logger.Warn("entries are missing from the raft log; fetching them from the leader",
		"after", newest.Index, "leader", leader)
	if err := s.writeLostLog(lostLog{Unknown: true}); err != nil {
		return err
	}
	return s.startFrom(newest)
}

// findLeader asks the other configured servers which of them leads.
func (n *Node) findLeader() (string, bool) {
	for _, server := range n.cfg.Servers {
		if server.ID == n.cfg.ID {
			continue
		}
		status, err := n.stream.askStatus(n.stream.ctx, raft.ServerAddress(server.RaftAddr), 0)
		if err == nil && status.State == raft.Leader.String() {
			return status.ID, true
		}
	}
	return "", false
}
