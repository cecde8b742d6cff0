package inventory

import (
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// vanishDelay is how long an agent that was killed can still be listed as online.
const vanishDelay = time.Minute

// markReplaced marks the offline GPUs whose host has got a new GPU since they were last seen. It cannot be told whether
// the card was swapped or another was added, so they go on counting until somebody forgets them.
func (vs Verdicts) markReplaced() {
	type hostKey struct {
		origin proto.Origin
		name   string
	}
	newestArrival := map[hostKey]time.Time{}
	for _, m := range vs {
		host := hostKey{m.gpu.Origin, m.gpu.Host}
		if m.gpu.Online && m.gpu.FirstSeen.After(newestArrival[host]) {
			newestArrival[host] = m.gpu.FirstSeen
		}
	}
	for _, m := range vs {
		if m.gpu.Online || m.gpu.Host == "" {
			continue
		}
		left := m.gpu.Seen
		if m.gpu.Missing {
			left = left.Add(-vanishDelay)
		}
		arrival := newestArrival[hostKey{m.gpu.Origin, m.gpu.Host}]
		m.Replaced = arrival.After(left) && arrival.After(m.gpu.FirstSeen)
	}
}
