package raftnode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// errRotten is returned for an entry that is not as it was written.
var errRotten = errors.New("checksum mismatch")

// checkedLog is the log with a checksum in each entry. The log underneath has
// checksums only for what it writes again after a crash, so that a byte that has
// changed on disk would be applied: a boundary would silently be another one. The
// checksum lies in the entry's extensions, which are there for that.
type checkedLog struct{ *wal.WAL }

// StoreLog writes one entry.
func (l checkedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs writes entries, which stay as they are.
func (l checkedLog) StoreLogs(entries []*raft.Log) error {
	signed := make([]*raft.Log, len(entries))
	for i, entry := range entries {
		with := *entry
		with.Extensions = checksum(entry)
		signed[i] = &with
	}
	return l.WAL.StoreLogs(signed)
}

// GetLog reads an entry, and fails with errRotten for one that has changed.
func (l checkedLog) GetLog(index uint64, out *raft.Log) error {
	// The log underneath still returns deleted entries from the segment that it writes to.
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return raft.ErrLogNotFound
	}
	if err := l.WAL.GetLog(index, out); err != nil {
		return err
	}
	sum := out.Extensions
	out.Extensions = nil
	if out.Index != index || !bytes.Equal(sum, checksum(out)) {
		return fmt.Errorf("entry %d of the log: %w", index, errRotten)
	}
	return nil
}

// checksum is over all of an entry but its extensions.
func checksum(entry *raft.Log) []byte {
	numbers := []uint64{entry.Index, entry.Term, uint64(entry.Type), uint64(entry.AppendedAt.UnixNano())}
	head, _ := binary.Append(nil, binary.LittleEndian, numbers) // integers always encode
	table := crc32.MakeTable(crc32.Castagnoli)
	return binary.LittleEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head, table), table, entry.Data))
}

// eachEntry reads the whole log, which snapshots keep short, and returns its last index.
func (l checkedLog) eachEntry(do func(*raft.Log)) (last uint64, err error) {
	first, err := l.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err = l.LastIndex()
	for index := max(first, 1); err == nil && index <= last; index++ {
		var entry raft.Log
		if err := l.GetLog(index, &entry); err != nil {
			return 0, fmt.Errorf("read entry %d: %w", index, err)
		}
		do(&entry)
	}
	return last, err
}

// checkEntries fails if an entry of the log has changed, or committed ones are missing.
func (s *store) checkEntries(newest *raft.SnapshotMeta) error {
	last, err := s.log.eachEntry(func(*raft.Log) {})
	if err != nil {
		return err
	}
	if newest != nil {
		last = max(last, newest.Index)
	}
	if reached := s.reached(); reached > last {
		return fmt.Errorf("the raft log ends at entry %d, but entry %d was committed "+
			"(remove %s to start anyway and lose the entries between, but only if no other coordinator has them)",
			last, reached, s.reachedFile())
	}
	return nil
}

// reachedFile holds the last entry that this node knew to be committed some time
// ago. A log that was cut looks like one whose last write a crash broke off: only
// this tells them apart.
func (s *store) reachedFile() string { return filepath.Join(s.dir, "reached") }

// reached is 0 where nothing can be said: a crash may leave the file empty.
func (s *store) reached() uint64 {
	text, _ := os.ReadFile(s.reachedFile())
	index, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return index
}

// noteReached keeps what is committed, all of which is in this node's log. What
// could not be kept is tried again at the next look, so that it is known once there
// is room.
func (n *Node) noteReached() {
	index := n.raft.CommitIndex()
	if n.disk.isBroken() || index == n.group.reached.Swap(index) {
		return
	}
	half := n.store.reachedFile() + ".half"
	err := os.WriteFile(half, fmt.Appendln(nil, index), 0o640)
	if err == nil { // else what was noted before would be replaced by nothing
		err = os.Rename(half, n.store.reachedFile())
	}
	if err != nil {
		n.group.reached.Store(0)
	}
	switch news := n.group.unwritten.note("the raft commit index", err); {
	case news && err != nil:
		n.logger.Warn("cannot save the raft commit index; free disk space, or this coordinator will exit when its log needs to grow", "error", err)
	case news:
		n.logger.Info("the raft commit index can be saved again")
	}
}
