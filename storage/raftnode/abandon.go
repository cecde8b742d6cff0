package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Raft applies a backup before a majority has it. A leader that is deposed just then holds a state that the
// cluster goes on without, and has no log to return to. It sets its snapshots aside and starts empty.
//
// The entries that it acknowledged before the restore may exist on only one other member. So until it has a later
// leader's entries, it takes part in elections as if it still had the restore.

// abandonedDir holds the snapshots that were set aside.
func (s *store) abandonedDir() string { return filepath.Join(s.dir, "abandoned") }

// abandonRestore sets aside a restore that the leader's log contradicts, and ends the node. Any other state
// that it contradicts is left to a person, because it may be the only copy of another cluster's.
func (n *Node) abandonRestore() {
	view := n.View()
	if view.Restored == 0 || view.Restored != view.AppliedIndex {
		return
	}
	if err := n.store.setSnapshotsAside(); err != nil {
		n.disk.breaks(err)
		return
	}
	n.disk.end(fmt.Errorf("a restore did not take effect, because the leader changed: %w", errRestart))
}

func (s *store) setSnapshotsAside() error {
	aside := filepath.Join(s.abandonedDir(), filepath.Base(s.snapshotDir()))
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	if err := os.MkdirAll(s.abandonedDir(), 0o750); err != nil {
		return err
	}
	return os.Rename(s.snapshotDir(), aside)
}

// finishAbandon completes abandonRestore at a later start. It reports whether the folder is now empty on purpose.
func (s *store) finishAbandon(newest *raft.SnapshotMeta) (bool, error) {
	abandoned, err := s.abandonedSnapshot()
	if err != nil {
		return false, s.damaged(s.abandonedDir(), err)
	}
	if abandoned == nil {
		return false, nil
	}
	s.abandoned = endOf(abandoned)
	first, err := s.log.FirstIndex()
	if err != nil {
		return false, s.damaged(s.logDir(), err)
	}
	if newest == nil && first != 1 { // what the log holds follows the restore
		return true, s.clearLog()
	}
	last, err := s.lastPosition(newest)
	if err != nil {
		return false, s.damaged(s.logDir(), err)
	}
	if last.term > abandoned.Term {
		return false, os.RemoveAll(s.abandonedDir())
	}
	return false, nil
}

// abandonedSnapshot returns the newest snapshot that was set aside, or nil.
func (s *store) abandonedSnapshot() (*raft.SnapshotMeta, error) {
	if _, err := os.Stat(s.abandonedDir()); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(s.abandonedDir(), retained, newLogger(nil))
	if err != nil {
		return nil, err
	}
	return (&snapshots{FileSnapshotStore: files}).newest()
}

// lastPosition returns the end of the log, or that of the newest snapshot if the log is empty.
func (s *store) lastPosition(newest *raft.SnapshotMeta) (position, error) {
	last, err := s.log.LastIndex()
	if err != nil {
		return position{}, err
	}
	if last == 0 && newest != nil {
		return endOf(newest), nil
	}
	var entry raft.Log
	err = s.log.GetLog(last, &entry)
	return position{entry.Index, entry.Term}, err
}
