package health_test

import (
	"context"
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

const day = 24 * time.Hour

var now = time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)

// expect checks that there is one finding with these words, or none if there are no words.
func expect(t *testing.T, found []health.Finding, words string) {
	t.Helper()
	if len(found) != min(1, len(words)) || words != "" && !strings.Contains(found[0].Severity+": "+found[0].String(), words) {
		t.Errorf("got %v, want %q", found, words)
	}
}

func TestEveryKindHasAnAlertAndIsExplained(t *testing.T) {
	rules, err := os.ReadFile("../../../deploy/prometheus/rules.yml")
	help, errHelp := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil || errHelp != nil {
		t.Fatal(err, errHelp)
	}
	// These alerts use metrics that older coordinators have too.
	older := map[health.Kind]string{health.NoLeader: "oomfleet_leader", health.RegistryDiffers: "raft_states_differing",
		health.CoordinatorDisk: "raft_unwritable", health.CoordinatorDown: "raft_members_silent", health.QueueRefuses: "part_refuses",
		health.RolloutOpen: "rollouts_open", health.TasksStalled: "tasks_open"}
	for _, kind := range health.Kinds() {
		metric, ok := older[kind]
		if !ok {
			metric = `findings{kind="` + string(kind) + `"}`
		}
		if !strings.Contains(string(rules), metric) || !strings.Contains(string(help), string(kind)) {
			t.Errorf("%s has no alert, or is not in fleetctl help metrics", kind)
		}
	}
}

func TestExpiringCertificates(t *testing.T) {
	for _, c := range []struct {
		left, notice time.Duration
		want         string
	}{
		{29 * day, 0, ""},
		{3 * day, 0, "warning: the certificate of a.example expires on 2030-02-03"},
		{-time.Hour, 0, "failing: the certificate of a.example expired on 2030-01-30"},
		{3 * day, day, ""},
		{-time.Hour, -1, ""},
	} {
		chain := []*x509.Certificate{{Raw: []byte("a"), DNSNames: []string{"a.example"}, NotAfter: now.Add(c.left)}}
		expect(t, health.Limits{CertificateNotice: c.notice}.Expiring(append(health.Chain("api", chain), health.Chain("raft", chain)...), now), c.want)
	}
	authority := &x509.Certificate{IsCA: true, NotAfter: now.Add(day)}
	expect(t, health.Limits{}.Expiring(health.Chain("api", []*x509.Certificate{authority}), now), "add a new authority")
}

func TestCertificateThatIsRenewedOnTimeIsNoFinding(t *testing.T) {
	for _, lifetime := range []time.Duration{day, 6 * day, 45 * day, 64 * day, 90 * day} {
		for left, want := range map[time.Duration]string{lifetime/3 - lifetime/50: "", lifetime / 5: "expires on"} {
			c := &x509.Certificate{NotBefore: now.Add(left - lifetime), NotAfter: now.Add(left)}
			expect(t, health.Limits{}.Expiring(health.Chain("api", []*x509.Certificate{c}), now), want)
		}
	}
}

func TestOldBackup(t *testing.T) {
	var never time.Time
	ago := func(days time.Duration) time.Time { return now.Add(-days * day) }
	expect(t, health.Limits{}.OldBackup(never, ago(2), now), "")
	expect(t, health.Limits{}.OldBackup(never, ago(9), now), "no backup is known")
	expect(t, health.Limits{}.OldBackup(ago(7), ago(90), now), "")
	expect(t, health.Limits{}.OldBackup(ago(9), ago(90), now), "the last backup is from 2030-01-22")
	expect(t, health.Limits{MaxBackupAge: -1}.OldBackup(ago(9), ago(90), now), "")
}

func TestFailedCells(t *testing.T) {
	cells := []health.FailedCell{{Sweep: "old", At: now.Add(-4 * day)}}
	expect(t, health.FailedCells(cells, now), "")
	for i, sweep := range strings.Fields("a a b c d e f g") {
		cells = append(cells, health.FailedCell{Sweep: sweep, Reason: "crash\n\x1b[2J" + sweep, At: now.Add(time.Duration(i) - day)})
	}
	expect(t, health.FailedCells(cells, now),
		"8 cells failed in the last three days, in a, b, c, d, e and 2 more: crash [2Jg;")
}

func TestAgents(t *testing.T) {
	fine := []proto.AgentInfo{{State: proto.AgentIdle, Check: &proto.GPUCheck{Verdict: proto.GPUUnknown}}, {State: proto.AgentOffline}, {State: proto.AgentWaiting}}
	with := func(more ...proto.AgentInfo) []health.Finding { return health.Agents(slices.Concat(fine, more)) }
	expect(t, with(), "")
	gone := proto.AgentInfo{Host: "n7", State: proto.AgentOffline, Missing: true, SeenUnixMS: now.UnixMilli()}
	expect(t, with(gone, gone), "2 agents vanished on n7 (last seen 2030-01-31 00:00 UTC)")
	sick := proto.AgentInfo{ID: "gpu-1", State: proto.AgentQuarantined, Reason: "ECC"}
	expect(t, with(sick), "1 agent is quarantined on gpu-1: ECC;")
}

func TestMetrics(t *testing.T) {
	checked := 0
	monitor := &health.Monitor{Limits: health.Limits{CertificateNotice: -1}}
	monitor.Add(func(context.Context) health.Report {
		checked++
		dead := func(server string) health.Finding { return health.New(health.QueueServerDown, server, "", "") }
		return health.Report{Findings: []health.Finding{dead("a"), dead("b"), dead("a")},
			Certificates: health.Chain("api", []*x509.Certificate{{NotAfter: time.Unix(200, 0)}, {NotBefore: time.Unix(40, 0), NotAfter: time.Unix(100, 0)}})}
	})
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(monitor.Metrics(t.Context()))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			key := m.GetLabel()[0].GetValue()
			if strings.Contains(family.GetName(), "lifetime") {
				key += " lifetime"
			}
			values[key] = m.GetGauge().GetValue()
		}
	}
	if len(values) != len(health.Kinds())+2 || values["queue_server_down"] != 2 || values["api"] != 100 || values["api lifetime"] != 60 || checked != 1 {
		t.Errorf("%v after %d checks", values, checked)
	}
}

func TestTasksStallOnlyIfNoneFinishes(t *testing.T) {
	for _, c := range []struct {
		waited, sinceResult time.Duration
		want                int
	}{{time.Hour, 2 * time.Hour, 1}, {time.Minute, day, 0}, {day, time.Minute, 0}} {
		if found := health.StalledTasks(3, c.waited, c.sinceResult); len(found) != c.want {
			t.Errorf("%+v: %v", c, found)
		}
	}
}
