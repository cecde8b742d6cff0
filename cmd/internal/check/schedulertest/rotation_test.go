//go:build nightly

package schedulertest

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/security/certs"
)

// eventually waits until problem returns "".
func eventually(t *testing.T, limit time.Duration, problem func() string) {
	t.Helper()
	for began, tick := time.Now(), time.Tick(500*time.Millisecond); ; <-tick {
		text := problem()
		if text == "" {
			return
		}
		if time.Since(began) > limit {
			t.Fatal(text)
		}
	}
}

// poll asks each coordinator in turn, on a new connection each time and without retries, until stop is called.
func poll(t *testing.T, trust *tls.Config, token string, servers []string) (stop func() (requests int)) {
	ctx, cancel := context.WithCancel(t.Context())
	client := &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}
	requests := 0
	var polling sync.WaitGroup
	polling.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			// A follower forwards this to the leader, who confirms its lead over raft.
			request, _ := http.NewRequest(http.MethodGet, servers[requests%len(servers)]+"/v1/sweeps?consistent=true", nil)
			request.Header.Set("Authorization", "Bearer "+token)
			requests++
			answer, err := client.Do(request)
			if err != nil {
				t.Errorf("request %d: %v", requests, err)
				continue
			}
			if answer.Body.Close(); answer.StatusCode != http.StatusOK {
				t.Errorf("request %d: %s", requests, answer.Status)
			}
		}
	})
	stop = func() int {
		cancel()
		polling.Wait()
		return requests
	}
	t.Cleanup(func() { stop() })
	return stop
}

// shownCertificate returns the certificate at a port. NATS sends a line before TLS begins.
func shownCertificate(t *testing.T, address string, trust *tls.Config, nats bool) *x509.Certificate {
	conn, err := net.Dial("tcp", address)
	check(t, err)
	defer conn.Close()
	if nats {
		_, err = bufio.NewReader(conn).ReadString('\n')
		check(t, err)
	}
	trust = trust.Clone()
	trust.ServerName = "127.0.0.1"
	secure := tls.Client(conn, trust)
	check(t, secure.HandshakeContext(t.Context()))
	return secure.ConnectionState().PeerCertificates[0]
}

// TestCertificatesAreReplacedDuringASweep renews the certificate and then changes the authority
// of a whole fleet with the bundled queue and store, and restarts none of its processes.
func TestCertificatesAreReplacedDuringASweep(t *testing.T) {
	m := newMachine(t, buildPrograms(t, "../../../oomfleet-s3"), 20000)
	m.run(t, "fleetctl", "config", "init", "fleet")
	fleet, ports := m.read("fleet/fleet.yaml"), map[string]string{}
	for _, port := range strings.Fields("4222 7070 7300 7301 7302 7400 7401 7402") {
		ports[port] = "127.0.0.1:" + m.port(t)
		fleet = strings.ReplaceAll(fleet, "127.0.0.1:"+port, ports[port])
	}
	m.write(t, "fleet/fleet.yaml", fleet, 0o600)
	servers := []string{"https://" + ports["7400"], "https://" + ports["7401"], "https://" + ports["7402"]}
	m.run(t, "fleetctl", "secure", "authority", "--dir=next")
	m.write(t, "both.pem", m.read("fleet/admin/ca.pem")+m.read("next/ca.pem"), 0o644)
	m.env = []string{"OOMFLEET_SERVER=" + strings.Join(servers, ","), "OOMFLEET_CA=both.pem", "OOMFLEET_TOKEN_FILE=fleet/admin/token"}
	trust, err := certs.Files{CA: m.at("both.pem")}.Client()
	check(t, err)

	const config = "--config=fleet/fleet.yaml"
	queue := m.start(t, "fleetctl", "queue", config, "--data-dir=queue")
	store := m.start(t, "fleetctl", "store", config, "--data-dir=store")
	startFleet(t, m, "fleetctl", "fleet/fleet.yaml")
	m.await(t, "nothing else needs attention", "fleetctl", "cluster", "status")
	allShow := func(file string) {
		t.Helper()
		block, _ := pem.Decode([]byte(m.read(file)))
		for port, address := range ports {
			eventually(t, patience, func() string {
				if string(shownCertificate(t, address, trust, port == "4222").Raw) != string(block.Bytes) {
					return fmt.Sprintf("port %s does not show %s", port, file)
				}
				return ""
			})
		}
	}
	replace := func(name, source string) { m.write(t, "fleet/"+name, m.read(source), 0o600) }
	submit := func(name string, lengths ...int) {
		list := strings.ReplaceAll(fmt.Sprint(lengths), " ", ", ")
		m.write(t, "sweep.yaml", strings.NewReplacer("name: one", "name: "+name, "[384]", list, "certify: edges", "checks: 0").Replace(oneCell), 0o644)
		m.run(t, "fleetctl", "matrix", "submit", "sweep.yaml", "--origin=simulated")
	}
	m.write(t, "first.pem", m.read("fleet/host.pem"), 0o644)
	m.run(t, "fleetctl", "secure", "certificate", "--dir=fleet/admin", "--name=renewed", "--host=127.0.0.1")
	m.run(t, "fleetctl", "secure", "certificate", "--dir=next", "--name=host", "--host=127.0.0.1")
	stop := poll(t, trust, strings.TrimSpace(m.read("fleet/admin/token")), servers)

	replace("host.pem", "fleet/admin/renewed.pem") // half a pair
	m.await(t, "coordinator c cannot use its new certificate files", "fleetctl", "cluster", "status")
	allShow("first.pem")
	eventually(t, patience, func() string {
		logs, _ := filepath.Glob(m.at("*.log"))
		n := 0
		for _, log := range logs {
			if strings.Contains(m.read(filepath.Base(log)), "still using the previous ones") {
				n++
			}
		}
		if n != 5 {
			return fmt.Sprintf("%d of the 5 servers have logged the broken pair", n)
		}
		return ""
	})

	submit("first", 64, 96, 128, 160, 192, 224)
	replace("host.key", "fleet/admin/renewed.key")
	contains(t, m.run(t, "fleetctl", "matrix", "status", "first"), "running")
	allShow("fleet/admin/renewed.pem")

	submit("second", 65, 97, 129)
	replace("ca.pem", "both.pem")
	replace("host.pem", "next/host.pem")
	replace("host.key", "next/host.key")
	allShow("next/host.pem")
	replace("ca.pem", "next/ca.pem")
	m.await(t, "6 of 6 cells tested, 0 failed", "fleetctl", "matrix", "status", "first")
	m.await(t, "3 of 3 cells tested, 0 failed", "fleetctl", "matrix", "status", "second")

	// Coordinators and agent now have to connect again, trusting an authority that they did not start with.
	queue.kill()
	store.kill()
	m.start(t, "fleetctl", "queue", config, "--data-dir=queue")
	m.start(t, "fleetctl", "store", config, "--data-dir=store")
	submit("third", 320)
	m.await(t, "1 of 1 cell tested, 0 failed", "fleetctl", "matrix", "status", "third")
	m.await(t, "nothing needs attention", "fleetctl", "cluster", "status")
	t.Logf("the client made %d requests", stop())
}
