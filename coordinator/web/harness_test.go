package web_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/predict"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/internal/security/secret"
	"github.com/oomfleet/oomfleet/internal/test/memq"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
)

// TestMain looks for leaks. A search whose page was left needs a moment to notice that, so it looks for a while.
func TestMain(m *testing.M) {
	code := m.Run()
	deadline := time.Now().Add(time.Minute)
	leak := goleak.Find()
	for leak != nil && time.Now().Before(deadline) {
		leak = goleak.Find()
	}
	if leak != nil && code == 0 {
		fmt.Fprintln(os.Stderr, leak)
		code = 1
	}
	os.Exit(code)
}

// node is a registry that always leads, under one coordinator's real API.
type node struct {
	apiserver.ReadOnly
	testing.TB
	machine *registry.Machine
	server  *httptest.Server
	token   secret.Text // a reader's; empty where none is wanted

	mu      sync.Mutex // guards the rest
	index   uint64
	now     time.Time     // of the next log entries; by default, their index in seconds
	changed chan struct{} // closed at the next entry
}

// newNode is a coordinator that knows nothing.
func newNode(t *testing.T, guarded bool, changes ...func(*apiserver.Deps)) *node {
	t.Helper()
	driver, err := dir.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, registry.New(), trace.NewStore(driver), guarded, changes...)
}

// store is what API and service read traces from.
type store interface {
	apiserver.Traces
	coordinator.Traces
}

// sharingReplays lets all tests use one cache of replays. Its keys are digests of the content.
type sharingReplays struct{ *coordinator.Coordinator }

var replays predict.Programs

func (sharingReplays) Programs() *predict.Programs { return &replays }

func serve(
	t testing.TB, machine *registry.Machine, traces store, guarded bool, changes ...func(*apiserver.Deps),
) *node {
	t.Helper()
	q, err := memq.New(memq.Config{})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{TB: t, machine: machine, index: machine.View().AppliedIndex, changed: make(chan struct{})}
	deps := apiserver.Deps{ID: "n1", Version: "v1", Registry: n, Traces: traces, Agents: q}
	service, err := coordinator.New(coordinator.Config{}, coordinator.Deps{Registry: n, Queue: q, Traces: traces})
	if err != nil {
		t.Fatal(err)
	}
	deps.Sweeps, deps.Imports = sharingReplays{service}, service
	if guarded {
		token, holder, err := apiserver.NewToken("reader", apiserver.RoleRead, time.Time{})
		file := filepath.Join(t.TempDir(), "tokens")
		if err := errors.Join(err, os.WriteFile(file, []byte(holder.Line()+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
		if deps.Tokens, err = apiserver.OpenTokens(file, nil); err != nil {
			t.Fatal(err)
		}
		n.token = token
	}
	for _, change := range changes {
		change(&deps)
	}
	handler, err := apiserver.New(deps)
	if err != nil {
		t.Fatal(err)
	}
	if handler, err = web.New(handler, carried, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	n.server = httptest.NewServer(handler)
	t.Cleanup(n.server.Close)
	return n
}

func (n *node) View() registry.View                 { return n.machine.View() }
func (n *node) LeaderID() string                    { return "n1" }
func (n *node) Leadership() (bool, <-chan struct{}) { return true, nil }

func (n *node) Changed(after uint64) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.machine.View().AppliedIndex > after {
		done := make(chan struct{})
		close(done)
		return done
	}
	return n.changed
}

func (n *node) Restore(context.Context, io.Reader, bool) (registry.Restored, error) {
	return registry.Restored{}, errors.New("this registry is not restored")
}

func (n *node) Propose(_ context.Context, cmd registry.Command) (registry.Reply, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index++
	cmd.Version = registry.CommandVersion
	reply := n.machine.Apply(n.index, cmp.Or(n.now, time.Unix(int64(n.index), 0)), cmd)
	close(n.changed)
	n.changed = make(chan struct{})
	return reply, nil
}

func (n *node) sweep(name string, cells ...proto.Cell) {
	n.Helper()
	n.add("s1", name, cells...)
}

func (n *node) add(id proto.MatrixID, name string, cells ...proto.Cell) {
	n.Helper()
	n.apply(registry.Command{AddSweep: &registry.AddSweep{ID: id, Name: name, Origin: proto.OriginSimulated, Cells: cells,
		Source: "matrix", Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
}

// settle gives a cell its boundary; without one it has failed.
func (n *node) settle(c proto.Cell, boundary proto.Bytes) {
	n.Helper()
	s := registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: boundary, LowestPass: boundary, FailBands: []proto.Band{}}}
	if boundary == 0 {
		s.State, s.Reason = proto.CellFailed, "it crashed"
	}
	n.apply(registry.Command{Settle: &registry.Settle{Key: registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()}, Settlement: s}})
}

func (n *node) apply(cmd registry.Command) {
	n.Helper()
	if reply, err := n.Propose(n.Context(), cmd); err != nil || reply.Refused != "" {
		n.Fatalf("apply: %v %s", err, reply.Refused)
	}
}

// client takes estimates too, as the pages do.
func (n *node) client() *api.Client {
	n.Helper()
	client, err := api.NewClient(n.server.URL)
	if err != nil {
		n.Fatal(err)
	}
	client.AllowUntrusted()
	return client
}

// shows returns a view, and fails unless it has these texts in this order.
func (n *node) shows(path string, texts ...string) string {
	n.Helper()
	body := n.ask("GET", path, "", nil).body
	rest, found := body, false
	for _, text := range texts {
		if _, rest, found = strings.Cut(rest, text); !found {
			n.Fatalf("%s lacks %q:\n%.5000s", path, text, body)
		}
	}
	return body
}

// answer is one answer, without redirects being followed.
type answer struct {
	status int
	header http.Header
	body   string
}

func (n *node) ask(method, path, form string, header http.Header) answer {
	n.Helper()
	r, err := http.NewRequestWithContext(n.Context(), method, n.server.URL+path, strings.NewReader(form))
	if err != nil {
		n.Fatal(err)
	}
	if r.Header = header.Clone(); r.Header == nil {
		r.Header = http.Header{}
	}
	if form != "" && r.Header.Get("Content-Type") == "" {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	got, err := n.server.Client().Transport.RoundTrip(r)
	if err != nil {
		n.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		n.Fatal(err)
	}
	return answer{got.StatusCode, got.Header, string(text)}
}

func cell(length int) proto.Cell {
	return proto.Cell{Workload: proto.Workload{Name: "esmfold"}, GPU: "NVIDIA H200", Driver: "580.1", SeqLen: length, Batch: 1,
		Env: map[string]string{}, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
}

func addGPU(origin proto.Origin, on stack) registry.Command {
	gpu := registry.Sighting{
		ID: proto.AgentID("gpu-" + on.driver), Host: "node-" + on.driver, Origin: origin, Online: true,
		Seen: time.Now(), Stack: on.versions(), Card: proto.Card{Total: on.total},
		Baseline: proto.Baseline{Context: on.baseline()},
	}
	return registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{gpu}}}
}
