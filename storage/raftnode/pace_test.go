package raftnode

import "testing"

func TestLargeStateIsSnapshotLessOften(t *testing.T) {
	t.Parallel()
	n := lone(t, t.TempDir())
	propose(t, n, sweep("large", 6000))
	until(t, "the snapshots' pace", func() bool {
		cfg := n.raft.ReloadableConfig()
		return cfg.SnapshotThreshold == 6000 && cfg.TrailingLogs == 12_000
	})
}
