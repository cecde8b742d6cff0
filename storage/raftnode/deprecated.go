package raftnode

import "time"

// Keep tunes how a leader checks its members. Zero fields take the defaults.
//
// Deprecated: Use Config.RemoveDeadAfter; the other defaults suit every cluster.
type Keep struct {
	// Every is how often the leader checks its members; 0 is four heartbeats.
	Every time.Duration
	// RemoveDeadAfter applies where Config.RemoveDeadAfter is 0.
	RemoveDeadAfter time.Duration
	// MinVoters is how many other voters must be healthy before a dead one is
	// removed; 0 is as many as formed the cluster.
	MinVoters int
	// CompareEvery is how often the members' states are compared; 0 is 15 seconds.
	CompareEvery time.Duration
}
