//go:build nightly

package devfleet

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
)

func init() { s3servertest.Main() } //nolint:gochecknoinits // TestMain is also built without this file's S3 server

// natsCluster is three NATS servers, nats-1 to nats-3. Their routes pass through relays, whose ends are named
// route-nats-1 and so on.
type natsCluster struct {
	t       *testing.T
	options map[string]*natsd.Options
	servers map[string]*natsd.Server
}

func natsNames() []string { return []string{"nats-1", "nats-2", "nats-3"} }

func startNATSCluster(t *testing.T, relays *network) *natsCluster {
	c := &natsCluster{t: t, options: map[string]*natsd.Options{}, servers: map[string]*natsd.Server{}}
	port := func() int {
		address, err := freeport.Address()
		if err != nil {
			t.Fatal(err)
		}
		_, digits, _ := net.SplitHostPort(address)
		number, _ := strconv.Atoi(digits)
		return number
	}
	for _, name := range natsNames() {
		// Nothing is advertised that would lead round a relay.
		cluster := natsd.ClusterOpts{Name: "own", Host: "127.0.0.1", Port: port(), NoAdvertise: true,
			Advertise: fmt.Sprint("127.0.0.1:", port())}
		c.options[name] = &natsd.Options{ServerName: name, Host: "127.0.0.1", Port: port(), JetStream: true,
			StoreDir: t.TempDir(), NoSigs: true, NoLog: true, Cluster: cluster}
	}
	for _, name := range natsNames() {
		for _, peer := range slices.DeleteFunc(natsNames(), func(peer string) bool { return peer == name }) {
			route := fmt.Sprint("127.0.0.1:", c.options[peer].Cluster.Port)
			relay, err := relays.via("route-"+name, "route-"+peer, route)
			if err != nil {
				t.Fatal(err)
			}
			c.options[name].Routes = append(c.options[name].Routes, &url.URL{Scheme: "nats", Host: relay})
		}
		c.start(name)
		t.Cleanup(func() { c.stop(name) })
	}
	return c
}

func (c *natsCluster) start(name string) {
	server, err := natsd.NewServer(c.options[name].Clone())
	if err != nil {
		c.t.Fatal(err)
	}
	server.Start()
	c.servers[name] = server
}

func (c *natsCluster) stop(name string) {
	c.servers[name].Shutdown()
	c.servers[name].WaitForShutdown()
}

func (c *natsCluster) address(name string) string {
	return fmt.Sprint("127.0.0.1:", c.options[name].Port)
}

// serverOf returns the server that has a client's oldest connection. The others are those of its health checks.
func (c *natsCluster) serverOf(client string) (name string) {
	oldest := time.Now()
	for candidate, server := range c.servers {
		open, err := server.Connz(nil)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, conn := range open.Conns {
			if conn.Name == client && conn.Start.Before(oldest) {
				name = candidate
				oldest = conn.Start
			}
		}
	}
	return name
}

// TestOwnServicesProcedures follows the manual on a fleet with a NATS cluster, and an S3 service that has several keys.
func TestOwnServicesProcedures(t *testing.T) {
	t.Parallel()
	relays := newNetwork(t)
	cluster := startNATSCluster(t, relays)
	accounts := t.TempDir()
	setKeys := func(keys ...string) {
		var entries []string
		for _, key := range keys {
			entries = append(entries, fmt.Sprintf(`%q: {"access": %[1]q, "secret": "secret", "role": "admin"}`, key))
		}
		writePrivate(t, filepath.Join(accounts, "users.json"), `{"accessAccounts": {`+strings.Join(entries, ",")+"}}")
	}
	setKeys("old")
	store := s3servertest.Start(t, s3servertest.Options{AccountsDir: accounts})
	keys := filepath.Join(t.TempDir(), "s3.keys")
	writePrivate(t, keys, "old:secret\n")
	var urls []string
	for _, name := range natsNames() {
		urls = append(urls, "nats://"+cluster.address(name))
	}
	s := newSite(t, siteOptions{
		initFlags: fmt.Sprintf("--queue %s --queue-no-login --traces %s --traces-keys-file %s",
			strings.Join(urls, ","), store.URL(), keys),
		prepare: func(s *site) {
			for _, host := range []string{"host-a", "host-b", "host-c"} {
				for _, name := range natsNames() {
					s.detour(relays, host, name, cluster.address(name))
				}
			}
		},
	})

	const startNATS = `NATS.*; .*\bstart\b`

	s.procedure("changing an S3 key", func() {
		s.awaitStatus("nothing needs attention")
		setKeys("old", "new")
		s.write(s.file("s3.keys"), "new:secret\n")
		s.follow("reference/services.md", "Changing an S3 key")
		setKeys("new")
		s.awaitAgents()
		s.sweep("rotated", "[256]", expandableSegments)
	})
	s.failure("A NATS server has lost its routes to the others.", func() func() {
		name := cluster.serverOf("coordinator-" + s.leader())
		relays.cut("route-" + name)
		findings := s.watchFindings(time.Minute)
		s.expect(findings, "the NATS server "+name+" answers clients, but its peers do not hear from it")
		others := slices.DeleteFunc(natsNames(), func(other string) bool { return other == name })
		s.forbid(findings, strings.Join(others, "|"), "disk", startNATS)
		return func() { relays.mend("route-" + name) }
	})
	s.procedure("a flapping link from NATS to the leader", func() {
		leader := s.leader()
		ctx, stop := context.WithCancel(s.t.Context())
		var flapping sync.WaitGroup
		defer flapping.Wait()
		defer stop()
		flapping.Go(func() { flap(ctx, relays, "host-"+leader) })
		s.sh(`sed 's/driver: [0-9.]*/driver: installed/; s/128, 192/384/' nightly.yaml >installed.yaml
			(set +e; fleetctl matrix submit installed.yaml --wait; echo exit $?) >submit.log 2>&1 &`)
		findings := s.watchFindings(time.Minute)
		s.expect(findings, "coordinator "+leader+" cannot use NATS, unlike .*; check the network path")
		s.forbid(findings, "disk", "space", "cannot store", startNATS)
		s.expect(s.awaitOutput("cat submit.log", `exit \d`), "1 of 1 cells? tested", "exit 0")
	})
	s.failure("A disk in a NATS cluster is full.", func() func() {
		s.must(cluster.servers["nats-3"].ShutdownJetStream()) // what the server does then
		return func() {
			cluster.stop("nats-3")
			cluster.start("nats-3")
		}
	})
}

// flap holds back what the NATS servers send to one host for nine seconds of every twelve, until ctx ends.
func flap(ctx context.Context, relays *network, host string) {
	defer relays.mend(host)
	for ctx.Err() == nil {
		for _, name := range natsNames() {
			relays.breakWire(host, name, answersLost)
		}
		pause(ctx, 9*time.Second)
		relays.mend(host)
		pause(ctx, 3*time.Second)
	}
}

// watchFindings returns every line that cluster status has as a finding during some time, once.
func (s *site) watchFindings(during time.Duration) string {
	var seen []string
	for began := time.Now(); time.Since(began) < during; pause(s.t.Context(), time.Second) {
		for line := range strings.Lines(findingsIn(s.sh("fleetctl cluster status || true"))) {
			if !slices.Contains(seen, line) {
				seen = append(seen, line)
				s.t.Logf("after %s: %s", time.Since(began).Round(time.Second), line)
			}
		}
	}
	return strings.Join(seen, "")
}

// forbid fails if a text has a match for any pattern.
func (s *site) forbid(text string, patterns ...string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if found := regexp.MustCompile(".*(" + pattern + ").*").FindString(text); found != "" {
			s.t.Errorf("%q is in %q", pattern, found)
		}
	}
}
