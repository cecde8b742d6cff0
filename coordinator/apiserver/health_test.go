package apiserver_test

import (
	"context"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// serveSeeing starts a node whose own checks have these findings.
func (c *cluster) serveSeeing(id string, findings ...api.Finding) *httptest.Server {
	c.Helper()
	node, monitor := replica{c, id}, &health.Monitor{}
	monitor.Add(func(context.Context) health.Report { return health.Report{Findings: findings} })
	service, err := coordinator.New(coordinator.Config{}, coordinator.Deps{Registry: node, Queue: c.queue, Traces: c.traces})
	if err != nil {
		c.Fatal(err)
	}
	handler, err := apiserver.New(apiserver.Deps{ID: id, Sweeps: service, Registry: node, Traces: c.traces,
		Agents: c.queue, Monitor: monitor})
	if err != nil {
		c.Fatal(err)
	}
	server := httptest.NewServer(handler)
	c.Cleanup(server.Close)
	c.apply(registry.Command{SetMember: &registry.SetMember{Member: registry.Member{ID: id, API: server.URL, CommandVersion: registry.CommandVersion}}})
	return server
}

func (c *cluster) health(server *httptest.Server) (found api.Health, messages string) {
	c.Helper()
	found, err := c.client(server).Health(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	for _, f := range found.Findings {
		messages += f.Message + "\n"
	}
	return found, messages
}

func TestEveryCoordinatorGivesTheSameFindings(t *testing.T) {
	c := newCluster(t)
	dead := func(words string) api.Finding { return health.New(health.QueueServerDown, "nats-2", words, "") }
	leader := c.serveSeeing("n1", dead("as the leader says it"))
	follower := c.serveSeeing("n0", dead("in other words"), health.New(health.StoreDown, "", "no route", ""))
	c.serveSeeing("n2").Close()
	first, messages := c.health(leader)
	if second, _ := c.health(follower); !reflect.DeepEqual(first, second) {
		t.Errorf("the leader says %+v, and a follower %+v", first, second)
	}
	want := "as the leader says it\ncoordinator n0 cannot use the trace store, unlike n1: no route\n"
	if messages != want {
		t.Errorf("got %q, want %q", messages, want)
	}
	if len(first.Notes) != 1 || !strings.Contains(first.Notes[0], "coordinator n2 are missing") {
		t.Errorf("notes: %q", first.Notes)
	}
}

func TestFindingsOfAgentsAndCells(t *testing.T) {
	c := newCluster(t)
	c.addSweep("s1", proto.OriginMeasured, cell(64), cell(128))
	sick := proto.AgentInfo{ID: "gpu-1", Host: "node-7", State: proto.AgentQuarantined, Reason: "ECC errors"}
	if err := c.queue.Announce(t.Context(), sick, time.Minute); err != nil {
		t.Fatal(err)
	}
	_, messages := c.health(c.serveSeeing("n1"))
	for _, want := range []string{"1 agent is quarantined on node-7: ECC errors", "2 cells wait for an agent with"} {
		if strings.Count(messages, want) != 1 {
			t.Errorf("want %q once in\n%s", want, messages)
		}
	}
}

// The test log's clock is in 1970, so every backup is old.
func TestBackupIsRemembered(t *testing.T) {
	c := newCluster(t)
	if _, messages := c.health(c.serveSeeing("n1")); messages != "" {
		t.Errorf("an empty fleet has %q", messages)
	}
	c.addSweep("s1", proto.OriginMeasured, cell(64))
	c.serveSeeing("n1")
	follower := c.serveSeeing("n2")
	if _, messages := c.health(follower); !strings.Contains(messages, "no backup is known") {
		t.Errorf("before a backup: %q", messages)
	}
	if _, err := c.client(follower).ConfirmBackup(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if _, messages := c.health(c.serveSeeing("n1")); !strings.Contains(messages, "the last backup is from 1970-01-01") {
		t.Errorf("after a backup and a restart: %q", messages)
	}
}

func TestFindingsOfTheCluster(t *testing.T) {
	well := api.ClusterMember{Role: "follower", Voter: true}
	full := api.ClusterMember{Role: "follower", Voter: true, Trouble: "full"}
	if found := (api.ClusterStatus{Leader: "a", Members: []api.ClusterMember{well}}).Findings(); len(found) > 0 {
		t.Errorf("a healthy cluster has %v", found)
	}
	var kinds []health.Kind
	status := api.ClusterStatus{Alarm: true, Members: []api.ClusterMember{well, {Why: "refused"}, full}}
	for _, f := range status.Findings() {
		kinds = append(kinds, f.Kind)
	}
	if want := []health.Kind{health.NoLeader, health.RegistryDiffers, health.CoordinatorDown, health.CoordinatorDisk}; !reflect.DeepEqual(kinds, want) {
		t.Errorf("got %v, want %v", kinds, want)
	}
}

func TestCellsWaitWhileEveryGPUIsSetAside(t *testing.T) {
	for cause, reported := range map[proto.StopCause]bool{proto.StopSetAside: true, proto.StopOtherJobs: false} {
		c := newCluster(t)
		c.addSweep("s1", proto.OriginMeasured, cell(64))
		a := proto.AgentInfo{ID: "gpu-1", Origin: proto.OriginMeasured,
			Stack: proto.Stack{GPU: cell(64).GPU, Driver: cell(64).Driver}, State: proto.AgentWaiting, Cause: cause}
		if err := c.queue.Announce(t.Context(), a, time.Minute); err != nil {
			t.Fatal(err)
		}
		if _, messages := c.health(c.serveSeeing("n1")); strings.Contains(messages, "1 cell waits") != reported {
			t.Errorf("%s: %q", cause, messages)
		}
	}
}

func TestADriverWithoutASweepIsAFinding(t *testing.T) {
	c := newCluster(t)
	c.certifySweep("s1", 64)
	gpu := func(host, model, driver string) registry.Sighting {
		return registry.Sighting{ID: proto.AgentID(host), Host: host, Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: model, Driver: driver}, Online: true}
	}
	upgraded := cell(64)
	upgraded.Driver = "590.2"
	seen := []registry.Sighting{gpu("old", upgraded.GPU, cell(64).Driver), gpu("new", upgraded.GPU, upgraded.Driver), gpu("unused", "NVIDIA L4", upgraded.Driver)}
	c.apply(registry.Command{Version: registry.NewestCommandVersion(), UpdateInventory: &registry.UpdateInventory{Seen: seen}})
	if _, messages := c.health(c.serveSeeing("n1")); strings.Count(messages, "no sweep covers") != 1 || !strings.Contains(messages, "driver 590.2 of the NVIDIA H200 on new,") {
		t.Errorf("before its sweep: %q", messages)
	}
	c.addSweep("s2", proto.OriginMeasured, upgraded)
	if _, messages := c.health(c.serveSeeing("n1")); strings.Contains(messages, "no sweep covers") {
		t.Errorf("after its sweep: %q", messages)
	}
}

func TestFindingsOfGPUsStayWhileNATSIsDown(t *testing.T) {
	c := newCluster(t)
	gpu := func(host string, total proto.Bytes) registry.Sighting {
		return registry.Sighting{ID: proto.AgentID(host), Host: host, Origin: proto.OriginMeasured, Online: true,
			Stack: proto.Stack{GPU: "NVIDIA H200", Driver: "580.1"}, Card: proto.Card{Total: total * proto.GiB}}
	}
	gone := gpu("gone", 140)
	gone.Online = false
	gone.Missing = true
	gone.Seen = time.Now()
	stopped := gpu("stopped", 140)
	stopped.Online = false
	stopped.Stopped = true
	stopped.Seen = time.Now().AddDate(0, 0, -2)
	seen := []registry.Sighting{gpu("a", 140), gpu("b", 140), gpu("odd", 139), gone, stopped}
	c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: seen}})
	deps := apiserver.Deps{ID: "n1", Sweeps: troubled{}, Registry: replica{c, "n1"}, Traces: c.traces,
		Agents: silentAgents{}}
	handler, err := apiserver.New(deps)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	_, messages := c.health(server)
	if strings.Contains(messages, "stayed offline") {
		t.Errorf("nobody knows whether the agent is back, but the findings are\n%s", messages)
	}
	if _, withNATS := c.health(c.serveSeeing("n2")); !strings.Contains(withNATS, "stayed offline on stopped") {
		t.Errorf("with NATS, the findings are\n%s", withNATS)
	}
	for _, want := range []string{"1 agent vanished on gone", "1 GPU differs on odd"} {
		if !strings.Contains(messages, want) {
			t.Errorf("no %q in\n%s", want, messages)
		}
	}
}

// clockJudge is a leader that has found one agent's clock to be off.
type clockJudge struct {
	troubled
	wrong proto.AgentID
}

func (j clockJudge) HasWrongClock(id proto.AgentID) bool { return id == j.wrong }

func TestOldAnnouncementIsNoWrongClock(t *testing.T) {
	c := newCluster(t)
	anHourAgo := time.Now().Add(-time.Hour).UnixMilli()
	for _, host := range []string{"old", "slow"} {
		agent := proto.AgentInfo{ID: proto.AgentID(host), Host: host, SeenUnixMS: anHourAgo}
		if err := c.queue.Announce(t.Context(), agent, time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	leader := clockJudge{wrong: "slow"}
	deps := apiserver.Deps{ID: "n1", Sweeps: leader, Registry: replica{c, "n1"}, Traces: c.traces, Agents: c.queue}
	handler, err := apiserver.New(deps)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	if _, messages := c.health(server); !strings.Contains(messages, "the clock on slow differs") {
		t.Errorf("the findings are\n%s", messages)
	}
}
