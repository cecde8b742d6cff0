package natsq_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// Fault: the disks of all NATS servers fill, and they turn JetStream off. Then: the advice is to restart them.
func TestServersThatTurnedJetStreamOff(t *testing.T) {
	t.Parallel()
	servers, urls := clusterOf(t)
	ctx := within(t, patience)
	q, err := natsq.OpenInBackground(ctx, natsq.Config{URL: urls})
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close() //nolint:errcheck // the test is over
	for _, s := range servers {
		if err := s.ShutdownJetStream(); err != nil {
			t.Fatal(err)
		}
	}
	found := q.Inspect(within(t, health.CheckTimeout)).Findings
	if len(found) != 1 || !strings.Contains(found[0].String(), "then restart them") {
		t.Errorf("the findings are %v", found)
	}
}
