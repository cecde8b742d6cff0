package raftnode

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A node that starts has only its newest snapshot, and raft applies the log once a leader says how much of it is
// committed. Until then View is from the past, and must not be served.
//
// The last of three has no leader to tell it. So a node notes each entry in the file "served" before a reader can see
// it, and at its next start it applies its log up to that entry by itself.

// servedNote is the content of the file.
type servedNote struct {
	Index uint64 `json:"index"`
	// Term is 0 if a snapshot holds the entry.
	Term uint64 `json:"term"`
	// Boot identifies the run of the operating system. The file is not synced, which would slow every write,
	// so after a reboot it may name an entry that is too early.
	Boot string `json:"boot"`
}

// servedNoteSize is the file's size. It is overwritten in place, which also works on a full disk.
const servedNoteSize = 128

// servedFile holds the last entry that this node may have answered from.
type servedFile struct {
	path string
	boot string
}

func newServedFile(dir string) servedFile {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without one, each start counts as a reboot
	return servedFile{path: filepath.Join(dir, "served"), boot: strings.TrimSpace(string(boot))}
}

// read returns nil if nothing is known.
func (f servedFile) read() *servedNote {
	var note servedNote
	text, err := os.ReadFile(f.path)
	if err != nil || json.Unmarshal(text, &note) != nil {
		return nil
	}
	return &note
}

// write notes an entry. If it cannot, it removes the file, so that the next start waits for a leader.
func (f servedFile) write(entry position) {
	text, _ := json.Marshal(servedNote{entry.index, entry.term, f.boot}) // numbers and a string always marshal
	file, err := os.OpenFile(f.path, os.O_CREATE|os.O_WRONLY, 0o640)
	if err == nil {
		defer file.Close() //nolint:errcheck // the write is checked, and the note is never synced
		_, err = fmt.Fprintf(file, "%-*s\n", servedNoteSize-1, text)
	}
	if err != nil {
		_ = os.Remove(f.path) // a disk that cannot do this ends the node at its next entry
	}
}

// past is how far a node had come before its start.
type past struct {
	// committed is an entry up to which the log can be applied without a leader.
	committed uint64
	// served is the last command that it may have answered from. It is math.MaxUint64 if that is not known.
	served uint64
}

// readPast must be called before raft changes the log.
func readPast(log checkedLog, file servedFile) past {
	note := file.read()
	if note == nil {
		return past{served: math.MaxUint64}
	}
	found := past{served: note.Index}
	if log.holds(position{note.Index, note.Term}) {
		found.committed = note.Index
	}
	hasRebooted := file.boot == "" || note.Boot != file.boot
	if hasRebooted && log.nextCommand(note.Index, math.MaxUint64) != nil {
		found.served = math.MaxUint64
	}
	return found
}

// replayPast applies the log as far as it was served before. Raft may do the same meanwhile.
func (n *Node) replayPast(ctx context.Context) {
	for ctx.Err() == nil {
		entry := n.disk.nextCommand(n.View().AppliedIndex, n.past.committed)
		if entry == nil || !n.fsm.replay(entry) {
			return
		}
	}
}

// CanAnswer reports whether View may be served: it is then never from further back than this node has been.
// That is so once the node has caught up with a leader, or has found none and holds all that it served before its
// start. It stays true from then on, and Standing says how old View is.
func (n *Node) CanAnswer() bool {
	if n.fsm.isServed.Load() {
		return true
	}
	isAlone := n.LeaderID() == "" && time.Since(n.lead.lostAt()) > n.patience()
	hasItsPast := n.View().AppliedIndex >= n.past.served
	if n.hasCaughtUp() || (isAlone && hasItsPast) {
		n.fsm.startServing()
		return true
	}
	return false
}
