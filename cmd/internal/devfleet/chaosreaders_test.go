//go:build nightly && long

package devfleet

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/formula"
)

var otherBuild = flag.String("fleetctl", "", "run TestReadersInChaos with this fleetctl, such as an earlier release")

// allowedLag is for how long a client may go on giving a lower amount without a warning. Clients allow five seconds.
const allowedLag = 7 * time.Second

// pull is one answer for the reserve at length 256.
type pull struct {
	Bytes  int64  `json:"reserve_bytes"`
	Index  uint64 `json:"applied_index"`
	Warned bool   `json:"-"`
	began  time.Time
	ended  time.Time
}

// reader asks again and again.
type reader struct {
	name string
	// kind is quota or formula, whose amounts differ.
	kind string
	// isDirect says that it asks one coordinator, without a client that could choose.
	isDirect bool
	pause    time.Duration
	ask      func(ctx context.Context, servers string) (pull, error)
}

// readers is what has been pulled from a fleet.
type readers struct {
	*world
	net *network
	all []reader
	// servers is the clients' list of coordinators, with the one that is being harmed first.
	servers  atomic.Pointer[string]
	endAgent func(syscall.Signal)
	growths  int
	clients  map[string]*api.Client // of pullQuota alone

	mu    sync.Mutex // guards pulls
	pulls map[string][]pull
}

// TestReadersInChaos pulls quotas and formulas from each of three coordinators, directly and through each client,
// while the job grows and the coordinators are harmed. All take estimates, since a raised amount is one.
//
// Fault: coordinators are restarted, emptied, cut off, paused and restored. Then: none answers from further back than
// it has been, and no client gives an amount that is out of date without a warning.
func TestReadersInChaos(t *testing.T) {
	t.Logf("seed %d", *seed)
	random := rand.New(rand.NewPCG(*seed, 0))
	useOtherBuild(t)
	net := newNetwork(t)
	config := Config{Coordinators: 3, Agents: 1, Drivers: oneDriver(), Heartbeat: time.Second}
	config.ConfigOf = routed(t, net.via)
	r := &readers{world: start(t, config), net: net, pulls: map[string][]pull{}, endAgent: func(syscall.Signal) {}}
	r.clients = map[string]*api.Client{}
	r.finish(r.submitJob("job", "[128, 256]"))
	r.putFirst(0)
	stop := r.startReaders()
	defer r.judge()
	defer stop()
	r.awaitAll(time.Now())

	faults := []func(int){r.restart, r.empty, r.cutOff, r.pauseOne, r.restore, r.leaveAlone}
	for _, i := range random.Perm(len(faults)) {
		victim := random.IntN(len(r.conf.Coordinators))
		r.putFirst(victim)
		faults[i](victim)
		r.awaitAll(time.Now())
		r.sameState()
	}
}

func useOtherBuild(t *testing.T) {
	if *otherBuild == "" {
		return
	}
	own := filepath.Join(built, "fleetctl")
	program, err := os.ReadFile(*otherBuild)
	if err := errors.Join(err, os.Remove(own), os.WriteFile(own, program, 0o700)); err != nil {
		t.Fatal(err)
	}
}

func (r *readers) nameOf(i int) string { return "coordinator-" + r.conf.Coordinators[i].ID }

func (r *readers) putFirst(victim int) {
	all := strings.Split(r.API(), ",")
	r.servers.Store(new(strings.Join(slices.Concat(all[victim:], all[:victim]), ",")))
}

// grow makes the job need more, and waits until the raise is served and has been right for a few seconds.
func (r *readers) grow() {
	before := r.most("formula", time.Now())
	r.growths++
	r.endAgent(syscall.SIGTERM)
	r.endAgent = r.replaceAgent(0, "--sim-odd", fmt.Sprintf("context=%dMiB", 200*r.growths))
	await(r.t, "the formula is raised", func() bool { return r.most("formula", time.Now()) > before })
	r.awaitClients(time.Now().Add(allowedLag))
}

func (r *readers) restart(victim int) {
	r.grow()
	r.t.Logf("%s is killed and restarted", r.nameOf(victim))
	r.down(r.nameOf(victim))
	r.up(r.nameOf(victim))
}

func (r *readers) empty(victim int) {
	r.t.Logf("%s is emptied", r.nameOf(victim))
	r.down(r.nameOf(victim))
	if err := os.RemoveAll(r.conf.Coordinators[victim].DataDir); err != nil {
		r.t.Fatal(err)
	}
	r.grow()
	r.up(r.nameOf(victim))
}

// useOwnRelays makes each coordinator dial the addresses in its own configuration again. A snapshot, as after
// a restore, brings it those of the leader's relays, and these would carry its raft traffic past a cut.
func (r *readers) useOwnRelays() {
	for i, coordinator := range r.conf.Coordinators {
		r.down(r.nameOf(i))
		if err := os.Remove(filepath.Join(coordinator.DataDir, "addresses.json")); err != nil {
			r.t.Fatal(err)
		}
		r.up(r.nameOf(i))
		r.awaitAll(time.Now())
	}
}

func (r *readers) cutOff(victim int) {
	r.useOwnRelays()
	r.t.Logf("%s is cut off", r.nameOf(victim))
	r.net.cut(r.nameOf(victim))
	r.grow()
	r.net.mend(r.nameOf(victim))
}

func (r *readers) pauseOne(victim int) {
	r.t.Logf("%s is paused", r.nameOf(victim))
	pid, err := r.Signal(r.nameOf(victim), syscall.SIGSTOP)
	if err != nil {
		r.t.Fatal(err)
	}
	defer syscall.Kill(pid, syscall.SIGCONT) //nolint:errcheck // the readers wait in vain if it fails
	r.grow()
}

// restore loads a backup of the present state, so the right amounts stay the same. The victim misses it.
func (r *readers) restore(victim int) {
	r.t.Logf("a backup is restored while %s is down", r.nameOf(victim))
	r.down(r.nameOf(victim))
	file := filepath.Join(r.t.TempDir(), "backup")
	await(r.t, "a backup is stored", func() bool { return r.cli("cluster", "backup", "-o", file).code == 0 })
	await(r.t, "it is restored", func() bool { return r.cli("cluster", "restore", file, "--force").code == 0 })
	r.grow()
	r.up(r.nameOf(victim))
}

func (r *readers) leaveAlone(victim int) {
	r.grow()
	r.t.Logf("all are killed, and %s starts alone", r.nameOf(victim))
	all := []string{r.nameOf(0), r.nameOf(1), r.nameOf(2)}
	r.down(all...)
	r.up(r.nameOf(victim))
	r.awaitClients(time.Now())
	r.up(all...)
}

// awaitAll waits until each reader has an answer to a question that it asked after some time.
func (r *readers) awaitAll(after time.Time) {
	for _, one := range r.all {
		r.awaitPull(one, after)
	}
}

func (r *readers) awaitClients(after time.Time) {
	for _, one := range r.all {
		if !one.isDirect {
			r.awaitPull(one, after)
		}
	}
}

func (r *readers) awaitPull(one reader, after time.Time) {
	await(r.t, one.name+" gets an answer", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		pulls := r.pulls[one.name]
		return len(pulls) > 0 && pulls[len(pulls)-1].began.After(after)
	})
}

// most returns the largest amount of a kind that anybody had pulled by some time.
func (r *readers) most(kind string, by time.Time) (most int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.all {
		for _, p := range r.pulls[one.name] {
			if one.kind == kind && p.ended.Before(by) {
				most = max(most, p.Bytes)
			}
		}
	}
	return most
}

func (r *readers) judge() {
	for _, one := range r.all {
		var furthest uint64
		var backwards, tooLow, warned int
		for _, p := range r.pulls[one.name] {
			switch {
			case one.isDirect && p.Index < furthest:
				backwards++
			case p.Warned:
				warned++
			case !one.isDirect && p.Bytes < r.most(one.kind, p.began.Add(-allowedLag)):
				tooLow++
			}
			furthest = max(furthest, p.Index)
		}
		report := r.t.Logf
		if backwards+tooLow > 0 {
			report = r.t.Errorf
		}
		report("%-22s %5d answers: %3d warned, %3d from further back, %3d too low without a warning",
			one.name, len(r.pulls[one.name]), warned, backwards, tooLow)
	}
}

func (r *readers) startReaders() (stop func()) {
	const often, seldom = 200 * time.Millisecond, 2 * time.Second
	r.all = []reader{
		{"Go, quota", "quota", false, often, r.pullQuota},
		{"Go, formula", "formula", false, often, pullFormula},
		{"fleetctl, quota", "quota", false, seldom, r.pullWithFleetctl},
		{"Python, formula", "formula", false, seldom, pullWithPython},
	}
	for _, c := range r.conf.Coordinators {
		for kind, path := range map[string]string{
			"quota":   "/v1/quota?seq_len=256",
			"formula": "/v1/coefficients?target=reserve&env=none&seq_len=256&batch=1&compact=true",
		} {
			path += "&allow_untrusted=true"
			ask := func(ctx context.Context, _ string) (pull, error) { return pullDirectly(ctx, c.API+path) }
			r.all = append(r.all, reader{"coordinator " + c.ID + ", " + kind, kind, true, often / 2, ask})
		}
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	for _, one := range r.all {
		running.Go(func() { r.keepAsking(ctx, one) })
	}
	return func() {
		cancel()
		running.Wait()
		http.DefaultClient.CloseIdleConnections()
	}
}

func (r *readers) keepAsking(ctx context.Context, one reader) {
	for ticks := time.Tick(one.pause); ctx.Err() == nil; <-ticks {
		began := time.Now()
		p, err := one.ask(ctx, *r.servers.Load())
		if err != nil {
			continue // to fail is allowed, and awaitPull sees to it that they do not always
		}
		p.began = began
		p.ended = time.Now()
		r.mu.Lock()
		r.pulls[one.name] = append(r.pulls[one.name], p)
		r.mu.Unlock()
	}
}

func pullDirectly(ctx context.Context, address string) (p pull, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return p, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return p, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable {
		return p, errors.New(response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&p) // a refusal has index 0, and so counts as going back
	return p, err
}

// pullQuota keeps one client for each list of coordinators, as the webhook does.
func (r *readers) pullQuota(ctx context.Context, servers string) (pull, error) {
	if r.clients[servers] == nil {
		client, err := api.NewClient(servers)
		if err != nil {
			return pull{}, err
		}
		client.AllowUntrusted()
		r.clients[servers] = client
	}
	answer, err := r.clients[servers].Quota(ctx, url.Values{"seq_len": {"256"}})
	return pull{Bytes: int64(answer.Reserve), Warned: answer.IsOld()}, err
}

func pullFormula(ctx context.Context, servers string) (pull, error) {
	client := formula.Client{Servers: servers, Log: slog.New(slog.DiscardHandler)}
	f, err := client.Fetch(ctx, formula.Query{AllowUntrusted: true})
	if err != nil {
		return pull{}, err
	}
	bytes, err := f.Bytes(256, 1)
	return pull{Bytes: bytes, Warned: warnsOfAge(strings.Join(f.Warnings, ""))}, err
}

// warnsOfAge tells this warning from the one that every answer has since the job grew.
func warnsOfAge(text string) bool { return strings.Contains(text, "seconds old") }

func (r *readers) pullWithFleetctl(ctx context.Context, servers string) (pull, error) {
	arguments := []string{"quota", "recommend", "--seq-len", "256", "--json", "--server", servers, "--allow-untrusted"}
	return pullWithCommand(exec.CommandContext(ctx, r.program, arguments...))
}

func pullWithPython(ctx context.Context, servers string) (pull, error) {
	const script = `import oomfleet, sys
print('{"reserve_bytes": %d}' % oomfleet.Fleet(sys.argv[1], allow_untrusted=True).formula().bytes(256))`
	cmd := exec.CommandContext(ctx, "python3", "-B", "-c", script, servers)
	cmd.Dir = "../../../deploy/python"
	return pullWithCommand(cmd)
}

func pullWithCommand(cmd *exec.Cmd) (p pull, err error) {
	var warnings strings.Builder
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &p)
	}
	p.Warned = warnsOfAge(warnings.String())
	return p, err
}
