package raftnode

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// fsm is the bridge from raft to the registry's machine: it unpacks entries,
// hands out snapshots, and wakes those that wait for a log position. Raft calls
// it from one goroutine, and Node.replayPast from another.
type fsm struct {
	machine *registry.Machine
	packer  *packer
	// stop ends the node for an entry that this build cannot read, and does not
	// return.
	stop func(why error)
	// snapshotted takes what came of writing a snapshot.
	snapshotted func(error)
	// restoreErr is why the last Restore failed; raft keeps it to its log.
	restoreErr error
	// order keeps a snapshot of an earlier state from ending after a Restore.
	order snapshotOrder

	// served gets each entry before it is applied, once isServed is set.
	served   servedFile
	isServed atomic.Bool

	applying sync.Mutex // is held while the machine changes, and guards the two fields below
	// last is the last command that was applied.
	last position
	// handed is the last entry that raft has handed over. replay may be ahead of it.
	handed uint64

	// applied is the machine's view as of the last wake. Readers take it from here: the machine is locked while
	// an entry is applied, and a heartbeat that waited for a large sweep would make the leader step down.
	applied atomic.Pointer[registry.View]

	mu sync.Mutex // guards waiters, and the order of the writes to applied
	// waiters are closed once the applied index is above their key.
	waiters map[uint64]chan struct{}
}

// Apply applies one entry; raft uses ApplyBatch instead where it can.
func (f *fsm) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies entries in order and wakes waiters once. An entry that this
// build cannot read ends the node: the others may have applied it, so going on
// without it would leave this one with another state.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	replies := make([]any, len(entries))
	for i, entry := range entries {
		if entry.Type != raft.LogCommand {
			continue // configurations are raft's own
		}
		reply, err := f.apply(entry)
		if err != nil {
			f.wake() // for the entries of this batch that came before it
			f.stop(fmt.Errorf("entry %d of the log cannot be read by this build: %w; start the build that wrote it or a newer one, nothing is lost", entry.Index, err))
		}
		replies[i] = reply
		f.applying.Lock()
		f.handed = entry.Index
		f.applying.Unlock()
	}
	f.wake()
	return replies
}

// replay applies a committed command ahead of raft. It is false for one that this build cannot read.
func (f *fsm) replay(entry *raft.Log) bool {
	_, err := f.apply(entry)
	f.wake()
	return err == nil
}

// apply applies a command, unless the machine has it already. Nobody waits for the reply to such an old one.
func (f *fsm) apply(entry *raft.Log) (registry.Reply, error) {
	f.applying.Lock()
	defer f.applying.Unlock()
	if entry.Index <= f.last.index {
		return registry.Reply{}, nil
	}
	cmd, err := f.packer.unpack(entry.Data)
	if err != nil {
		return registry.Reply{}, err
	}
	f.setLastLocked(position{entry.Index, entry.Term})
	return f.machine.Apply(entry.Index, entry.AppendedAt, cmd), nil
}

func (f *fsm) setLastLocked(last position) {
	f.last = last
	if f.isServed.Load() {
		f.served.write(last)
	}
}

// startServing notes the present entry as served, and from now on each new one.
func (f *fsm) startServing() {
	f.applying.Lock()
	defer f.applying.Unlock()
	f.served.write(f.last)
	f.isServed.Store(true)
}

// changed returns a channel that is closed once the applied index is above
// after.
func (f *fsm) changed(after uint64) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	waiter, ok := f.waiters[after]
	if !ok {
		waiter = make(chan struct{})
	}
	// Asked under the lock: an entry applied after this wakes the waiter.
	if f.applied.Load().AppliedIndex > after {
		close(waiter)
		delete(f.waiters, after)
	} else {
		f.waiters[after] = waiter
	}
	return waiter
}

// wake shows readers what has been applied. It comes before any reply, so that they find what was acknowledged.
func (f *fsm) wake() {
	f.mu.Lock()
	defer f.mu.Unlock()
	view := f.machine.View()
	f.applied.Store(&view)
	for after, waiter := range f.waiters {
		if view.AppliedIndex > after {
			close(waiter)
			delete(f.waiters, after)
		}
	}
}

// Snapshot takes a view, which costs nothing; the log goes on while it is
// written.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.applying.Lock()
	defer f.applying.Unlock()
	if f.last.index > f.handed { // raft would store this state under an earlier index
		return nil, raft.ErrNothingNewToSnapshot
	}
	return &snapshot{view: f.machine.View(), note: f.snapshotted, turn: f.order.newTurn()}, nil
}

// Restore replaces the state by a snapshot's.
func (f *fsm) Restore(from io.ReadCloser) error {
	f.order.noteRestore()
	f.restoreErr = f.restore(from)
	return f.restoreErr
}

func (f *fsm) restore(from io.Reader) error {
	unpacked, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return fmt.Errorf("unpack snapshot: %w", err)
	}
	defer unpacked.Close()
	f.applying.Lock()
	defer f.applying.Unlock()
	if err := f.machine.Restore(unpacked); err != nil {
		return err
	}
	f.handed = f.machine.View().AppliedIndex
	f.setLastLocked(position{index: f.handed})
	f.wake()
	return nil
}

// snapshot is one view on its way to a file or to a follower.
type snapshot struct {
	view registry.View
	// note takes what came of writing it.
	note func(error)
	turn snapshotTurn
}

// Persist writes the view, packed. Raft keeps a failure to its log and tries again.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.turn.begin(); err != nil {
		return err
	}
	err := packSnapshot(sink, s.view)
	if err == nil {
		err = sink.Close()
	}
	s.note(err)
	return err
}

// packSnapshot writes a view as fsm.Restore reads it.
func packSnapshot(to io.Writer, v registry.View) error {
	packed, err := zstd.NewWriter(to, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return fmt.Errorf("pack snapshot: %w", err)
	}
	if err := v.WriteSnapshot(packed); err != nil {
		return err
	}
	if err := packed.Close(); err != nil {
		return fmt.Errorf("pack snapshot: %w", err)
	}
	return nil
}

// Release is called once raft has noted the snapshot as its newest, or has given it up.
func (s *snapshot) Release() { s.turn.end() }
