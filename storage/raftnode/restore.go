package raftnode

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// restoreWait bounds a restore, which raft cannot be asked to break off.
const restoreWait = 2 * time.Minute

// restoreGap is more entries than are written while a backup is packed.
const restoreGap = 1000

// Restore replaces the registry on every node by a backup (View.WriteBackup) and
// returns once a majority has it. Only the leader can do it. Without force, a
// registry that holds anything is refused with registry.ErrNotEmpty. A backup
// that is damaged or of a newer build is refused before anything was changed.
//
// Raft gives the backup a position of its own, above all others, and sends it to
// the followers as a snapshot; proposals under way end with ErrUncertain.
func (n *Node) Restore(ctx context.Context, from io.Reader, force bool) (registry.Restored, error) {
	backup, err := registry.ReadBackup(from)
	if err == nil {
		err = backup.Whole()
	}
	if err != nil {
		return registry.Restored{}, err
	}
	if err := n.Consistent(ctx); err != nil {
		return registry.Restored{}, fmt.Errorf("restore: %w", err)
	}
	now := n.View()
	if !force && !now.Empty() {
		return registry.Restored{}, registry.ErrNotEmpty
	}
	// Revision numbers go on from this time, and the log of a new or idle cluster may have none, or an old one.
	if clock := time.Now().UTC().Round(0); clock.After(now.AppliedTime) {
		now.AppliedTime = clock
	}
	// Above every entry that there is, and those that come meanwhile: a view
	// never goes back. Raft burns the position after it.
	index := max(backup.AppliedIndex, n.raft.LastIndex()) + restoreGap
	next := backup.Replacing(now, max(index, registry.RestoreIndex(now.AppliedTime)))
	if err := cmp.Or(n.checkPeers(ctx), next.ReadableByMembers()); err != nil {
		return registry.Restored{}, fmt.Errorf("restore: %w", err)
	}
	var packed bytes.Buffer
	if err := packSnapshot(&packed, next); err != nil {
		return registry.Restored{}, err
	}
	meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: next.AppliedIndex, Size: int64(packed.Len())}
	err = n.call(ctx, func() raft.Future {
		return finished{n.raft.Restore(meta, &packed, restoreWait)}
	})
	if err != nil {
		return registry.Restored{}, fmt.Errorf("restore: %w", err)
	}
	return registry.Restored{Index: next.AppliedIndex, BackupIndex: backup.AppliedIndex, Sweeps: len(next.Sweeps), Cells: next.CountCells(),
		Coefficients: len(next.Coefficients), Programs: len(next.Programs), Content: next.Content()}, nil
}

// finished is a future of something that blocked.
type finished struct{ err error }

func (f finished) Error() error { return f.err }
