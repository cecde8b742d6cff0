package raftnode

import (
	"testing"
	"time"
)

func TestDeprecatedOptionsApply(t *testing.T) {
	c := Config{SnapshotEvery: 7, Keep: Keep{Every: time.Minute, RemoveDeadAfter: -1, MinVoters: 2, CompareEvery: time.Hour}}
	got := Keep{Every: c.lookEvery(), RemoveDeadAfter: c.removeDeadAfter(), MinVoters: c.minVoters(), CompareEvery: c.compareEvery()}
	if threshold := c.raft(nil).SnapshotThreshold; got != c.Keep || threshold != 7 {
		t.Errorf("got %+v and a snapshot every %d entries, want %+v and 7", got, threshold, c.Keep)
	}
}
