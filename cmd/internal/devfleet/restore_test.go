//go:build long

package devfleet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// Fault: all coordinators are lost. New ones start at the same time as NATS and the agents, and get a backup while they
// are still forming their cluster. Then: no process exits, no cell sticks, and no pin gets other terms.
func TestRestoreIntoAStartingFleet(t *testing.T) {
	t.Parallel()
	restoreIntoStartingFleets(t, 1)
}

// restoreIntoStartingFleets loses a fleet some time after its backup. Each round then starts a whole new one, restores
// and sweeps, loses the coordinators again, and does the same once more beside the NATS that has seen all that.
func restoreIntoStartingFleets(t *testing.T, rounds int) {
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // 0 if it is not set
	h := &restoreHistory{
		program: binary(t),
		traces:  t.TempDir(),
		backup:  filepath.Join(t.TempDir(), "backup"),
		random:  rand.New(rand.NewPCG(seed, 0)),
		pins:    map[string]string{},
	}
	hasBackup := t.Run("the lost fleet", func(t *testing.T) {
		f := h.startFleet(t, 1)
		f.startCoordinators("a", "b", "c")
		f.sweep(256)
		f.await("a backup is stored", func() bool { return f.cli("cluster", "backup", "-o", h.backup).code == 0 })
		f.sweep(384)
	})
	for round := 1; hasBackup && round <= rounds; round++ {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			f := h.startFleet(t, 3)
			length := 260 + h.random.IntN(100)
			f.restoreEarly()
			f.sweep(length)
			f.loseCoordinators()
			f.restoreEarly()
			f.sweep(length) // its runs end as they did a moment ago
			f.sweep(length + 20)
		})
	}
}

// restoreHistory is what outlasts the fleets.
type restoreHistory struct {
	program string
	traces  string
	backup  string
	random  *rand.Rand
	// pins has the terms that each pinned query has given.
	pins map[string]string
}

// startingFleet is a fleet whose processes nobody starts again, and nobody waits for.
type startingFleet struct {
	*restoreHistory
	t         *testing.T
	conf      config.Fleet
	file      string
	client    *api.Client
	processes map[string]*begun
}

// startFleet starts NATS and two agents. The servers of NATS come up during the next seconds.
func (h *restoreHistory) startFleet(t *testing.T, natsServers int) *startingFleet {
	t.Helper()
	f := &startingFleet{restoreHistory: h, t: t, file: filepath.Join(t.TempDir(), "fleet.yaml")}
	f.processes = map[string]*begun{}
	f.conf = config.Fleet{
		APIVersion: config.APIVersion,
		Queue:      config.Queue{URL: f.startNATS(natsServers)},
		Traces:     config.Traces{Dir: h.traces},
		Cluster:    config.Cluster{Heartbeat: time.Second},
		Simulated:  []config.SimulatedDriver{{Driver: RecordedDriver}},
	}
	var servers []string
	for _, id := range []string{"a", "b", "c"} {
		raft, server := places(t)
		servers = append(servers, server)
		member := config.Coordinator{ID: id, Raft: raft, API: server, DataDir: t.TempDir()}
		f.conf.Coordinators = append(f.conf.Coordinators, member)
	}
	var err error
	f.client, err = api.NewClient(strings.Join(servers, ","))
	if err := errors.Join(err, f.conf.Write(f.file)); err != nil {
		t.Fatal(err)
	}
	f.client.AllowUntrusted() // the sweeps have no check runs
	for _, card := range []string{"0", "1"} {
		f.start("agent "+card, "agent", "--sim", "--sim-card", card, "--work-dir", t.TempDir(),
			"--metrics-addr", "127.0.0.1:0")
	}
	return f
}

// startNATS starts servers after random delays, as one cluster if there are several. It returns their URLs at once.
func (f *startingFleet) startNATS(count int) string {
	var routes []*url.URL
	var urls []string
	for range count {
		route, client := places(f.t)
		routes = append(routes, &url.URL{Scheme: "nats", Host: route})
		urls = append(urls, strings.Replace(client, "http", "nats", 1))
	}
	for i := range count {
		options := &natsd.Options{
			ServerName: fmt.Sprint("nats-", i), Host: "127.0.0.1", Port: portOf(urls[i]),
			JetStream: true, StoreDir: f.t.TempDir(), NoSigs: true, NoLog: true,
		}
		if count > 1 {
			options.Routes = routes
			options.Cluster = natsd.ClusterOpts{Name: "theirs", Host: "127.0.0.1", Port: portOf(routes[i].String())}
		}
		server, err := natsd.NewServer(options)
		if err != nil {
			f.t.Fatal(err)
		}
		started := make(chan struct{})
		time.AfterFunc(f.upTo(2*time.Second), func() {
			defer close(started)
			server.Start()
		})
		f.t.Cleanup(func() {
			<-started
			server.Shutdown()
			server.WaitForShutdown()
		})
	}
	return strings.Join(urls, ",")
}

func portOf(address string) int {
	_, text, _ := net.SplitHostPort(hostPort(address)) // the test has made the address
	port, _ := strconv.Atoi(text)
	return port
}

func (h *restoreHistory) upTo(most time.Duration) time.Duration {
	return time.Duration(h.random.Int64N(int64(most)))
}

func (f *startingFleet) start(name string, args ...string) {
	process := begin(f.t, f.program, append(args, "--config", f.file)...)
	f.processes[name] = process
	f.t.Cleanup(func() {
		if f.t.Failed() {
			f.t.Logf("%s said:\n%s", name, process.errors())
		}
	})
}

func (f *startingFleet) startCoordinators(ids ...string) {
	for _, id := range ids {
		f.start(id, "coordinator", "--id", id)
	}
}

func (f *startingFleet) loseCoordinators() {
	for _, c := range f.conf.Coordinators {
		process := f.processes[c.ID]
		delete(f.processes, c.ID)
		err := process.cmd.Process.Kill()
		process.wait(f.t)
		if err := errors.Join(err, os.RemoveAll(c.DataDir)); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *startingFleet) cli(args ...string) said {
	var servers []string
	for _, c := range f.conf.Coordinators {
		servers = append(servers, c.API)
	}
	return command(f.t, f.program, nil, append(args, "--server", strings.Join(servers, ","))...)
}

// await waits for a condition, and fails if a process exits meanwhile.
func (f *startingFleet) await(what string, holds func() bool) {
	f.t.Helper()
	const limit = 2 * time.Minute
	deadline := time.Now().Add(limit)
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		alive := living(f.t, f.program)
		for name, process := range f.processes {
			if !slices.ContainsFunc(alive, func(p proc) bool { return p.pid == process.cmd.Process.Pid }) {
				f.t.Fatalf("%s has exited before %s", name, what)
			}
		}
		if holds() {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("waited %s in vain: %s", limit, what)
		}
	}
}

// restoreEarly starts the coordinators, and restores at a random moment of the next seconds, or else as soon as they
// take it. In every other case the third one starts only afterwards.
func (f *startingFleet) restoreEarly() {
	f.t.Helper()
	ids := []string{"a", "b", "c"}
	first := 2 + f.random.IntN(2)
	f.startCoordinators(ids[:first]...)
	file, err := os.ReadFile(f.backup)
	if err != nil {
		f.t.Fatal(err)
	}
	moment := time.Now().Add(f.upTo(4 * time.Second))
	f.await("the backup is restored", func() bool {
		if time.Now().Before(moment) {
			return false
		}
		_, err := f.client.Restore(f.t.Context(), file, true) // an earlier try may have worked without saying so
		return err == nil
	})
	f.startCoordinators(ids[first:]...)
}

// sweep measures the lengths 128 and longest. Once there is a formula for them, it compares all pins.
func (f *startingFleet) sweep(longest int) {
	f.t.Helper()
	const text = `{apiVersion: oomfleet/v1, name: upto-%d, workload: {name: esmfold}, target: {gpu: H200},
  axes: {seq_len: [128, %[1]d], driver: %s}, search: {checks: 0}}`
	file := filepath.Join(f.t.TempDir(), "matrix.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, text, longest, RecordedDriver), 0o600); err != nil {
		f.t.Fatal(err)
	}
	var submitted said
	f.await("the matrix is submitted", func() bool {
		submitted = f.cli("matrix", "submit", file, "--origin", "simulated", "--json")
		return submitted.code == 0
	})
	id := decode[coordinator.SubmitReply](f.t, submitted.out).Matrix.ID
	f.await("all cells are certified", func() bool {
		report, err := f.client.Sweep(f.t.Context(), id)
		return err == nil && report.Counts.Certified == 2
	})
	for _, driver := range []string{RecordedDriver, "all"} {
		f.pinNewest(url.Values{"driver": {driver}, "target": {proto.TargetReserve}, "origin": {"simulated"}}, longest)
	}
	for pin := range f.pins {
		f.readPin(pin)
	}
}

// pinNewest waits until a query's formula covers a length, and pins it both by number and by raft index.
func (f *startingFleet) pinNewest(query url.Values, length int) {
	f.t.Helper()
	var list api.CoefficientList
	f.await("a formula with a number covers the sweep", func() bool {
		var err error
		list, err = f.client.Coefficients(f.t.Context(), query)
		covers := func(c proto.Coefficients) bool { return c.Revision > 0 && c.Domain.Contains(length, 1) }
		return err == nil && slices.ContainsFunc(list.Coefficients, covers)
	})
	f.notePin(fmt.Sprintf("%s&revision=%d", query.Encode(), list.Coefficients[0].Revision), list)
	f.notePin(fmt.Sprintf("%s&as_of=%d", query.Encode(), list.AppliedIndex), list)
}

// readPin asks for a pin, which must have its terms still or else be gone.
func (f *startingFleet) readPin(pin string) {
	f.t.Helper()
	query, _ := url.ParseQuery(pin) // the test has made it
	f.await("a pin is answered", func() bool {
		list, err := f.client.Coefficients(f.t.Context(), query)
		if err == nil && len(list.Coefficients) > 0 {
			f.notePin(pin, list)
		}
		refusal, isRefusal := errors.AsType[*api.Problem](err)
		return err == nil || (isRefusal && refusal.Code == api.CodeNotFound)
	})
}

func (f *startingFleet) notePin(pin string, list api.CoefficientList) {
	f.t.Helper()
	terms := ""
	for _, c := range list.Coefficients {
		terms += fmt.Sprintln(c.Domain, c.Terms)
	}
	if before, known := f.pins[pin]; known && before != terms {
		f.t.Errorf("%s gave\n%sand now gives\n%s", pin, before, terms)
	}
	f.pins[pin] = terms
}
