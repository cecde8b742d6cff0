package raftnode

import (
	"time"
)

// A snapshot and a hash each read the whole state. The larger that is the less often
// they are made, so that their share of an entry's cost does not grow with it.

// compareAfter is the time between two comparisons of a state of so many records.
func (c Config) compareAfter(records int) time.Duration {
	return max(c.compareEvery(), time.Duration(records)*2*time.Millisecond)
}

// paceSnapshots lets as many entries pass between two snapshots as the state has
// records, where that is more than snapshotEvery. The log is kept long enough to meet
// the older snapshot.
func (n *Node) paceSnapshots(records int) {
	cfg := n.raft.ReloadableConfig()
	every := uint64(max(snapshotEvery, records))
	if cfg.SnapshotThreshold == every {
		return
	}
	cfg.SnapshotThreshold, cfg.TrailingLogs = every, max(trailing, 2*every)
	if err := n.raft.ReloadConfig(cfg); err != nil {
		n.logger.Warn("cannot change how often raft snapshots are taken", "error", err)
	}
}
