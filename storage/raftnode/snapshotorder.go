package raftnode

import (
	"errors"
	"sync"
)

// errOvertaken gives up a snapshot of a state that has been replaced since.
var errOvertaken = errors.New("a newer snapshot was installed meanwhile")

// snapshotOrder keeps a node's own snapshot from ending after a newer one was installed.
//
// Raft would take the older one for its newest (hashicorp/raft#248). As a leader it then cannot name the entry at
// which the newer one ends, and sends that snapshot to a follower again and again in place of the entries after it.
//
// A restore cannot simply wait for every snapshot that was begun: before raft writes one, it needs an answer from the
// goroutine that waits for the restore. So only one that is being written is waited for, and the others are given up.
type snapshotOrder struct {
	// writing is held from Persist to Release, and guards restores.
	writing  sync.Mutex
	restores int
}

// snapshotTurn is the place of one snapshot among the restores.
type snapshotTurn struct {
	order    *snapshotOrder
	restores int
	hasBegun bool
}

func (o *snapshotOrder) newTurn() snapshotTurn {
	o.writing.Lock()
	defer o.writing.Unlock()
	return snapshotTurn{order: o, restores: o.restores}
}

// noteRestore returns once no snapshot of the earlier state is being written, or can be.
func (o *snapshotOrder) noteRestore() {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.restores++
}

// begin holds restores back until end, or fails with errOvertaken.
func (t *snapshotTurn) begin() error {
	t.order.writing.Lock()
	t.hasBegun = true
	if t.order.restores != t.restores {
		return errOvertaken
	}
	return nil
}

func (t *snapshotTurn) end() {
	if t.hasBegun {
		t.hasBegun = false
		t.order.writing.Unlock()
	}
}
