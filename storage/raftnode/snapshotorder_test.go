package raftnode

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestASnapshotNeverEndsAfterANewerOneWasInstalled(t *testing.T) {
	f := &fsm{machine: registry.New(), snapshotted: func(error) {}, waiters: map[uint64]chan struct{}{}}
	var newer bytes.Buffer
	if err := packSnapshot(&newer, f.machine.View()); err != nil {
		t.Fatal(err)
	}
	older, _ := f.Snapshot()
	if err := f.Restore(io.NopCloser(&newer)); err != nil {
		t.Fatal(err)
	}
	if err := older.Persist(&raft.DiscardSnapshotSink{}); !errors.Is(err, errOvertaken) {
		t.Errorf("writing the older snapshot gave %v", err)
	}
	older.Release()

	next, _ := f.Snapshot()
	if err := next.Persist(&raft.DiscardSnapshotSink{}); err != nil {
		t.Fatal(err)
	}
	if f.order.writing.TryLock() {
		t.Fatal("a restore could begin before raft has noted the snapshot")
	}
	next.Release()
	if !f.order.writing.TryLock() {
		t.Error("restores still wait after the snapshot was released")
	}
}
