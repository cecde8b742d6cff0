package web_test

import (
	"context"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
)

func nodeWithFindings(t *testing.T, findings ...health.Finding) *node {
	return newNode(t, false, func(deps *api.Deps) {
		deps.Monitor = &health.Monitor{}
		deps.Monitor.Add(func(context.Context) health.Report { return health.Report{Findings: findings} })
	})
}

func TestHealthOfAHealthyFleet(t *testing.T) {
	nodeWithFindings(t).shows("/fleet", "Nothing needs attention", `Queue (NATS) <span class="badge good">`, "wait or run: 0")
}

func TestHealthListsEachFindingOnce(t *testing.T) {
	dead := health.New(health.QueueServerDown, "b", "queue at <b> does not answer", "start it")
	n := nodeWithFindings(t, dead, dead, health.New(health.StoreDown, "", "the store is full", ""))
	n.shows("/fleet", `Queue (NATS) <span class="badge warning">`, `Trace store <span class="badge failing">`, `Backups <span class="badge good">`)
	page := n.ask("GET", "/fleet", "", nil).body
	if strings.Count(page, "queue at &lt;b&gt; does not answer") != 1 || strings.Index(page, "the store is full") > strings.Index(page, "queue at") {
		t.Errorf("want the failure first, and the dead server once:\n%s", page)
	}
}

func TestHealthDoesNotCallAgentsGoodWithoutNATS(t *testing.T) {
	nodeWithFindings(t, health.New(health.QueueDown, "", "NATS is down", "")).shows("/fleet", `Agents <span class="badge unknown">`)
}
