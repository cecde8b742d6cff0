package raftnode

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// isApplyingASweep looks at the goroutines, since the machine has no hook at which a test could hold it.
func isApplyingASweep() bool {
	stacks := make([]byte, 1<<20)
	return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("addSweepLocked"))
}

// Each heartbeat is checked against the view. If that waits for a large sweep, the cluster elects another leader.
func TestAHeartbeatDoesNotWaitForALargeSweep(t *testing.T) {
	n := lone(t, t.TempDir())
	const tries = 10 // the sweep may be applied before this goroutine runs again
	for try := range tries {
		before := len(n.View().Sweeps)
		done := make(chan error, 1)
		go func() {
			_, err := n.Propose(patient(t), sweep(fmt.Sprint("large-", try), 20_000))
			done <- err
		}()
		for len(done) == 0 && !isApplyingASweep() {
			runtime.Gosched()
		}
		refusal := n.refuseRemoved(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte(n.cfg.ID)}})
		hasWaited := len(n.View().Sweeps) > before
		if err := <-done; err != nil || refusal != nil || len(n.View().Sweeps) != before+1 {
			t.Fatalf("the sweep is not there once it is acknowledged: %v, %v", err, refusal)
		}
		if !hasWaited {
			return
		}
	}
	t.Error("the view always waits for the entry that is being applied")
}

func TestALargeStateIsHashedOnlyAtRest(t *testing.T) {
	now := time.Now()
	if isWorthHashing(100_000, now.Add(-time.Second), now) {
		t.Error("it is hashed in mid-sweep")
	}
	if !isWorthHashing(100_000, now.Add(-time.Minute), now) || !isWorthHashing(2000, now, now) {
		t.Error("members whose states differ would not be found")
	}
}
