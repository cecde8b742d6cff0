//go:build long

package devfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// Fault: NATS and S3 refuse the keys of a coordinator that restarts. Then: it answers, and has a finding for each.
func TestRestartWithRefusedKeys(t *testing.T) {
	t.Parallel()
	relays := newNetwork(t)
	w := start(t, Config{Agents: 1, ConfigOf: routed(t, relays.via)})
	w.finish(w.submitLengths(RecordedDriver, "128"))
	before := w.awaitQuota("seq_len=128")

	w.down("coordinator-a")
	mendQueue := relays.breakWire("coordinator-a", "queue", denied)
	mendStore := relays.breakWire("coordinator-a", "s3", denied)
	w.up("coordinator-a")
	if after := w.awaitQuota("seq_len=128"); after.Needs != before.Needs {
		t.Errorf("%+v with refused keys, %+v before", after.Needs, before.Needs)
	}
	w.awaitFindings("both refusals are findings", func(found []api.Finding) bool {
		has := func(kind health.Kind) bool {
			return slices.ContainsFunc(found, func(f api.Finding) bool { return f.Kind == kind })
		}
		return has(health.QueueDown) && has(health.StoreDown)
	})

	mendQueue()
	mendStore()
	w.awaitFindings("the findings end", func(found []api.Finding) bool { return len(found) == 0 })
	if starts := w.Starts("coordinator-a"); starts != 2 {
		t.Errorf("it has started %d times", starts)
	}
}
