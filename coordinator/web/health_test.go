package web_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func nodeWithFindings(t *testing.T, findings ...health.Finding) *node {
	return newNode(t, false, func(deps *apiserver.Deps) {
		deps.Monitor = &health.Monitor{}
		deps.Monitor.Add(func(context.Context) health.Report { return health.Report{Findings: findings} })
	})
}

func TestHealthOfAHealthyFleet(t *testing.T) {
	nodeWithFindings(t).shows("/health", "no results",
		`Queue (NATS) <span class="badge good">`, "wait or run: 0")
}

func TestHealthListsEachFindingOnce(t *testing.T) {
	dead := health.New(health.QueueServerDown, "b", "queue at <b> does not answer", "start it")
	n := nodeWithFindings(t, dead, dead, health.New(health.StoreDown, "", "the store is full", ""))
	n.shows("/health", `Queue (NATS) <span class="badge warning">`, `Trace store <span class="badge failing">`)
	page := n.ask("GET", "/health", "", nil).body
	if strings.Count(page, "queue at &lt;b&gt; does not answer") != 1 || strings.Index(page, "the store is full") > strings.Index(page, "queue at") {
		t.Errorf("want the failure first, and the dead server once:\n%s", page)
	}
}

func TestHealthHasDetailsOnlyWhereTheySayMore(t *testing.T) {
	down := health.New(health.StoreDown, "", "cannot use the trace store", "")
	if page := nodeWithFindings(t, down.Because("it is full")).shows("/health"); strings.Contains(page, "Details") {
		t.Errorf("the details repeat the message:\n%s", page)
	}
	nodeWithFindings(t, down.Because(`Head "https://s3/bucket": refused`)).shows("/health", "Details", "s3/bucket")
}

func TestHealthDoesNotCallAgentsGoodWithoutNATS(t *testing.T) {
	nodeWithFindings(t, health.New(health.QueueDown, "", "NATS is down", "")).shows("/health",
		`Agents <span class="badge unknown">`)
}

func TestBackupsAreGoodOnlyOnceThereIsOne(t *testing.T) {
	n := nodeWithFindings(t)
	n.shows("/health", `Backups <span class="badge unknown">`, "fleetctl cluster backup")
	n.apply(registry.Command{NoteBackup: &registry.NoteBackup{}})
	n.shows("/health", `Backups <span class="badge good">`, "The last is from")
}

type deadQueue struct{ apiserver.ReadOnly }

func (deadQueue) Agents(context.Context) ([]proto.AgentInfo, error) {
	return nil, errors.New("no answer")
}

func TestNodesWithoutNATS(t *testing.T) {
	n := newNode(t, false, func(deps *apiserver.Deps) { deps.Agents = deadQueue{} })
	live := registry.Sighting{ID: "gpu-1", Host: "oak-1", Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: "L4", Driver: "580"}, Online: true, Seen: time.Now()}
	n.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{live}}})
	n.shows("/nodes", "NATS does not answer", "oak-1", "<td>unknown</td>")
	if page := n.ask("GET", "/nodes", "", nil).body; strings.Contains(page, "last seen") || strings.Contains(page, "none needs action") {
		t.Errorf("the page claims to know the agent's state:\n%s", page)
	}
}

func TestHomeBeginsWithTheFindings(t *testing.T) {
	n := nodeWithFindings(t, health.MissingTraces(3)...)
	n.shows("/", `href="/health">warning</a> 3 traces or memory models are missing`)
}
