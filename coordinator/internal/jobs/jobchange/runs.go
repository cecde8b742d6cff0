package jobchange

import "github.com/oomfleet/oomfleet/proto"

// maxRunsPerResult is far more than an agent makes. It keeps the sums over a sweep from overflowing.
const maxRunsPerResult = 1000

// UsableRuns returns what is stored of the number of runs that an agent has sent. The usual single run is left out.
func UsableRuns(sent int) int {
	if sent <= 1 {
		return 0
	}
	return min(sent, maxRunsPerResult)
}

// UsableReason returns what may be stored of an agent's reason for fresh runs.
func UsableReason(sent string) string { return usableText(sent, proto.MaxFreshBecauseBytes) }

// maxComparisonBytes is far more than the three digests of a comparison take.
const maxComparisonBytes = 256

// UsableComparison returns nil for a comparison that is too large to be passed on to all agents.
func UsableComparison(sent *proto.ForkComparison) *proto.ForkComparison {
	if sent == nil || len(sent.Group)+len(sent.Job)+len(sent.Allocations) > maxComparisonBytes {
		return nil
	}
	return sent
}
