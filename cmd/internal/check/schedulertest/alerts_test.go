//go:build nightly

package schedulertest

import (
	"encoding/json"
	"flag"
	"fmt"
	"html"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/security/certs"
)

var shippedWaits = flag.Bool("shipped-waits", false, "keep the rules' waiting times, with which TestAlerts takes 90 minutes")

// monitoredFleet is a fleet on three NATS servers and MinIO, with Prometheus beside it.
type monitoredFleet struct {
	*machine
	prometheus string
	servers    []string
	client     *http.Client
}

func (f *monitoredFleet) get(t *testing.T, url string) []byte {
	return f.send(t, http.MethodGet, url, "")
}

func (f *monitoredFleet) send(t *testing.T, method, url, body string) []byte {
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	check(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(f.read("fleet/admin/token")))
	answer, err := f.client.Do(request)
	if err != nil {
		return []byte(err.Error())
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return text
}

func startPrometheus(t *testing.T, m *machine) *monitoredFleet {
	trust, err := certs.Files{CA: m.at("fleet/admin/ca.pem")}.Client()
	check(t, err)
	f := &monitoredFleet{machine: m, prometheus: "127.0.0.1:" + m.port(t), client: &http.Client{Transport: &http.Transport{TLSClientConfig: trust}},
		servers: strings.Split(strings.TrimPrefix(m.env[0], "OOMFLEET_SERVER="), ",")}
	m.install(t, "prometheus")
	if !*shippedWaits {
		m.write(t, "rules.yml", regexp.MustCompile(`(?m)for: \d+m$`).ReplaceAllString(m.read("rules.yml"), "for: 30s"), 0o644)
	}
	m.run(t, "fleetctl", "token", "new", "--role=read", "--name=prometheus", "--output=prometheus.token", "--add=fleet/tokens")
	m.write(t, "fleet-ca.pem", m.read("fleet/admin/ca.pem"), 0o644) // ca.pem is the NATS servers' authority
	targets := strings.ReplaceAll(strings.Join(f.servers, ","), "https://", "")
	here := strings.NewReplacer(
		"a.example:7400, b.example:7400, c.example:7400", targets,
		"30s", "5s",
		"ca_file: ca.pem", "ca_file: fleet-ca.pem",
	)
	m.write(t, "prometheus.yml", here.Replace(m.read("prometheus.yml")), 0o644)
	m.start(t, "prometheus", "--config.file=prometheus.yml", "--web.listen-address="+f.prometheus)
	eventually(t, patience, func() string {
		if n := len(f.query(t, "oomfleet_leader", "instance")); n != len(f.servers) {
			return fmt.Sprintf("Prometheus scrapes %d coordinators", n)
		}
		return ""
	})
	return f
}

// query returns the values of one label in the result of a query, sorted.
func (f *monitoredFleet) query(t *testing.T, query, label string) (values []string) {
	var answer struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	_ = json.Unmarshal(f.get(t, "http://"+f.prometheus+"/api/v1/query?query="+query), &answer) // empty while it starts
	for _, series := range answer.Data.Result {
		values = append(values, series.Metric[label])
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func (f *monitoredFleet) awaitAlerts(t *testing.T, query string, want ...string) {
	t.Helper()
	limit := 2 * patience
	if *shippedWaits {
		limit += 15 * time.Minute
	}
	eventually(t, limit, func() string {
		if got := f.query(t, query, "alertname"); !slices.Equal(got, want) {
			status, _ := f.try(t, "fleetctl", "cluster", "status")
			return fmt.Sprintf("the alerts are %q, want %q\n%s", got, want, status)
		}
		return ""
	})
}

// fires waits until just this alert fires, and checks that every screen has its finding once.
func (f *monitoredFleet) fires(t *testing.T, alert, kind string) {
	t.Helper()
	began := time.Now()
	f.awaitAlerts(t, `ALERTS{alertstate="firing"}`, alert)
	eventually(t, patience, func() string {
		var health api.Health
		check(t, json.Unmarshal(f.get(t, f.servers[0]+"/v1/health"), &health))
		i := slices.IndexFunc(health.Findings, func(found api.Finding) bool { return string(found.Kind) == kind })
		if i < 0 {
			return fmt.Sprintf("no %s in %+v", kind, health)
		}
		message := health.Findings[i].Message
		status, _ := f.try(t, "fleetctl", "cluster", "status")
		checked, _ := f.try(t, "fleetctl", "config", "check", "--config=fleet.yaml")
		screens := map[string]string{"cluster status": status, "config check": checked,
			"the Health page": html.UnescapeString(string(f.get(t, f.servers[1]+"/health")))}
		if kind == "store_down" { // config check's own test fails, and says it in place of the finding
			screens["config check"] = strings.Replace(checked, "FAILED   traces", message, 1)
		}
		for name, screen := range screens {
			if strings.Count(screen, message) != 1 {
				return fmt.Sprintf("%s does not say %q once:\n%s", name, message, screen)
			}
		}
		t.Logf("%s fired within %s: %s", alert, time.Since(began).Round(time.Second), message)
		return ""
	})
}

// clears waits until no alert fires or is pending.
func (f *monitoredFleet) clears(t *testing.T) {
	t.Helper()
	f.awaitAlerts(t, "ALERTS")
	f.await(t, "nothing needs attention", "fleetctl", "cluster", "status")
}

// TestAlerts gives a fleet one fault after the other. Each must fire its alert and no other, and its repair must clear it.
func TestAlerts(t *testing.T) {
	m := newMachine(t, buildPrograms(t, "github.com/nats-io/nats-server/v2"), 4000)
	startNATS, startS3, s3 := startServices(t, m)
	nats := []daemon{startNATS(0), startNATS(1), startNATS(2)}
	processes := startFleet(t, m, "fleetctl", "fleet.yaml")
	coordinators, agent := processes[:3], processes[3]
	startAgent := func(flags ...string) {
		agent = m.start(t, append([]string{"fleetctl", "agent", "--config=fleet.yaml", "--sim", "--work-dir=agent"}, flags...)...)
	}
	signOff := func() {
		check(t, agent.Signal(syscall.SIGTERM))
		_, err := agent.Wait()
		check(t, err)
	}
	submit := func(length string, flags ...string) {
		m.write(t, "sweep.yaml", strings.NewReplacer("384", length, "certify: edges", "checks: 0").Replace(oneCell), 0o644)
		m.await(t, "", append([]string{"fleetctl", "matrix", "submit", "sweep.yaml", "--origin=simulated"}, flags...)...)
	}
	submit("384", "--wait")
	m.await(t, "nothing needs attention", "fleetctl", "cluster", "status")
	f := startPrometheus(t, m)
	f.clears(t)
	t.Run("the dashboard adds up what jobs took", f.showsSavings)

	nats[1].kill()
	f.fires(t, "OOMFleetQueueServerDown", "queue_server_down")
	startNATS(1)
	f.clears(t)

	s3.kill()
	f.fires(t, "OOMFleetStoreDown", "store_down")
	startS3()
	f.clears(t)

	agent.kill()
	f.fires(t, "OOMFleetAgentsMissing", "agents_missing")
	m.write(t, "broken", "", 0o644)
	startAgent("--sim-arg=--fault=broken=" + m.at("broken"))
	f.clears(t)

	submit("256")
	f.fires(t, "OOMFleetAgentsQuarantined", "agents_quarantined")
	check(t, os.Remove(m.at("broken")))
	signOff() // else it would wait minutes for its next test of the card
	startAgent()
	submit("256", "--wait")
	f.clears(t)

	signOff()
	startAgent("--sim-arg=--fault=crash")
	submit("128")
	f.fires(t, "OOMFleetCellsFailed", "cells_failed")
	signOff()
	startAgent()
	submit("128", "--again", "--wait")
	f.clears(t)

	install := func(name string) {
		m.write(t, "fleet/host.pem", m.read("fleet/admin/"+name+".pem"), 0o600)
		m.write(t, "fleet/host.key", m.read("fleet/admin/"+name+".key"), 0o600)
	}
	// A certificate is valid from an hour ago, so the short one has between a quarter and an eighth of its time left.
	for name, valid := range map[string]string{"short": "19m", "long": "8760h"} {
		m.run(t, "fleetctl", "secure", "certificate", "--dir=fleet/admin", "--host=127.0.0.1", "--name="+name, "--valid="+valid)
	}
	install("short")
	f.fires(t, "OOMFleetCertificateExpires", "certificate_expires")
	install("long")
	f.clears(t)

	m.write(t, "fleet/host.key", "", 0o600)
	f.fires(t, "OOMFleetCertificateRefused", "certificate_refused")
	install("long")
	f.clears(t)

	traces, err := filepath.Glob(m.at("objects/oomfleet/traces/*"))
	check(t, err)
	for _, folder := range traces {
		check(t, os.RemoveAll(folder))
	}
	f.fires(t, "OOMFleetTracesMissing", "traces_missing")
	t.Logf("%.200s", f.send(t, http.MethodPost, f.servers[0]+"/v1/traces/heal", "{}"))
	f.clears(t)

	// A backup may now be three minutes old. Its time has to survive a restart of all coordinators.
	m.run(t, "fleetctl", "cluster", "backup", "-o", "first.backup")
	m.write(t, "fleet.yaml", m.read("fleet.yaml")+"health: {max_backup_age: 3m}\n", 0o600)
	for i, id := range []string{"a", "b", "c"} {
		coordinators[i].kill()
		m.start(t, "fleetctl", "coordinator", "--config=fleet.yaml", "--id="+id)
	}
	f.fires(t, "OOMFleetBackupOld", "backup_old")
	contains(t, m.run(t, "fleetctl", "cluster", "status"), "the last backup is from")
	m.run(t, "fleetctl", "cluster", "backup", "-o", "second.backup")
	f.clears(t)

	signOff() // a fleet without agents is healthy while it has no work
	m.await(t, "offline", "fleetctl", "agents", "list", "--all")
	f.clears(t)
	if fired := f.query(t, `max_over_time(ALERTS{alertstate="firing"}[3h])`, "alertname"); len(fired) != 9 {
		t.Errorf("want only the nine alerts above, got %q", fired)
	}
}
