package apiserver_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// teamFleet is a leader and a follower with tokens. Requests go to the follower, which passes the writes on.
type teamFleet struct {
	*cluster
	url     string
	file    keyring
	tokens  map[string]string
	holders map[string]apiserver.Holder
	// dropsTeams makes it store sweeps and imports as releases up to 0.14.0 did.
	dropsTeams atomic.Bool
}

type teamReplica struct {
	replica
	dropsTeams *atomic.Bool
}

func (r teamReplica) Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	if r.dropsTeams.Load() && cmd.AddSweep != nil {
		cmd.AddSweep.Team = ""
	}
	if r.dropsTeams.Load() && cmd.SetCoefficients != nil {
		cmd.SetCoefficients.Team = ""
	}
	return r.replica.Propose(ctx, cmd)
}

// newTeamFleet has the teams a and b. a-2 has replaced the token a, and b is a team by its name alone.
func newTeamFleet(t *testing.T) *teamFleet {
	f := &teamFleet{cluster: newCluster(t), file: keyring{path: filepath.Join(t.TempDir(), "tokens")},
		tokens: map[string]string{}, holders: map[string]apiserver.Holder{}}
	f.addToken("a", apiserver.RoleWrite, "")
	f.addToken("a-2", apiserver.RoleWrite, "a")
	f.addToken("b", apiserver.RoleWrite, "")
	f.addToken("admin", apiserver.RoleAdmin, "")
	f.addToken("read", apiserver.RoleRead, "a")
	f.addToken("job", apiserver.RoleJob, "a")
	for _, id := range []string{"n1", "n2"} {
		node := teamReplica{replica{f.cluster, id}, &f.dropsTeams}
		deps := coordinator.Deps{Registry: node, Queue: f.queue, Traces: f.traces}
		service, err := coordinator.New(coordinator.Config{}, deps)
		f.must(err)
		tokens, err := apiserver.OpenTokens(f.file.path, nil)
		f.must(err)
		handler, err := apiserver.New(apiserver.Deps{ID: id, Sweeps: service, Imports: service, Registry: node,
			Traces: f.traces,
			Agents: f.queue, Metrics: http.NotFoundHandler(), Tokens: tokens})
		f.must(err)
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		f.url = server.URL
		member := registry.Member{ID: id, API: server.URL, CommandVersion: registry.NewestCommandVersion()}
		f.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	}
	return f
}

func (f *teamFleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *teamFleet) addToken(name string, role apiserver.Role, team string) {
	token, holder, err := apiserver.NewToken(name, role, time.Time{})
	f.must(err)
	f.tokens[name] = token.Reveal()
	f.holders[name], err = holder.InTeam(team)
	f.must(err)
	f.storeTokens()
}

func (f *teamFleet) storeTokens() {
	var text strings.Builder
	for _, holder := range f.holders {
		text.WriteString(holder.Line() + "\n")
	}
	f.file.store(f.T, text.String())
}

func (f *teamFleet) as(token, method, path, body string) rawAnswer {
	f.Helper()
	return f.requestWith(http.Header{"Authorization": {"Bearer " + f.tokens[token]}}, method, f.url+path, body)
}

func (f *teamFleet) marshal(document any) string {
	text, err := json.Marshal(document)
	f.must(err)
	return string(text)
}

// submission is that of the matrix "test".
func (f *teamFleet) submission(length int) string {
	return f.marshal(api.Submission{Source: source(fmt.Sprint(length), "'580.1'"), Origin: proto.OriginMeasured})
}

// submit returns the path of the new sweep.
func (f *teamFleet) submit(token string, length int) string {
	f.Helper()
	got := f.as(token, http.MethodPost, "/v1/sweeps", f.submission(length))
	var reply coordinator.SubmitReply
	if err := json.Unmarshal([]byte(got.body), &reply); err != nil || got.status != http.StatusOK {
		f.Fatalf("%s cannot submit: %d %s", token, got.status, got.body)
	}
	return "/v1/sweeps/" + string(reply.Matrix.ID)
}

func (f *teamFleet) importBody(edit func(*proto.Group)) string {
	formula := coordinatortest.Importable()
	edit(&formula.Group)
	return f.marshal(api.Import{Coefficients: []proto.Coefficients{formula}})
}

// listRoutes returns all that the API describes, as "POST /v1/sweeps".
func (f *teamFleet) listRoutes() (routes []string) {
	var document struct{ Paths map[string]map[string]any }
	f.must(json.Unmarshal([]byte(f.request(http.MethodGet, f.url+"/openapi.json", "").body), &document))
	for path, methods := range document.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	slices.Sort(routes)
	return routes
}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

// A new route that writes needs a row here, and unless it is for admins alone, a rule in listNeeds.
func TestWhoMayUseEachRouteThatWrites(t *testing.T) {
	const (
		owner   = "a a-2 admin"
		writers = "a a-2 admin b"
		admins  = "admin"
	)
	allowed := map[string]string{
		"POST /v1/sweeps":                  owner,
		"POST /v1/sweeps/{id}/cancel":      owner,
		"POST /v1/sweeps/{id}/repeat":      owner,
		"POST /v1/sweeps/{id}/acknowledge": owner,
		"POST /v1/sweeps/{id}/dismiss":     owner,
		"POST /v1/coefficients":            owner,
		"POST /v1/quota":                   writers,
		"POST /v1/checks":                  writers,
		"POST /v1/traces/heal":             writers,
		"POST /v1/reports":                 writers + " job",
		"POST /v1/agents/{id}/drain":       admins,
		"POST /v1/agents/forget":           admins,
		"POST /v1/backup":                  admins,
		"POST /v1/restore":                 admins,
		"POST /v1/retract":                 admins,
		"POST /v1/traces/collect":          admins,
		"POST /v1/cluster/join":            admins,
		"POST /v1/cluster/remove":          admins,
	}
	f := newTeamFleet(t)
	sweep := f.submit("a", 128)
	if got := f.as("a", http.MethodPost, "/v1/coefficients", f.importBody(func(*proto.Group) {})); got.status != 200 {
		t.Fatal(got.body)
	}
	bodies := map[string]string{
		"POST /v1/sweeps":       f.submission(256),
		"POST /v1/coefficients": f.importBody(func(g *proto.Group) { g.Torch = "another" }),
	}
	writes := slices.DeleteFunc(f.listRoutes(), func(route string) bool { return strings.HasPrefix(route, "GET ") })
	if want := slices.Sorted(maps.Keys(allowed)); !slices.Equal(writes, want) {
		t.Fatalf("the routes that write are %q, and there are rules for %q", writes, want)
	}
	for _, route := range writes {
		method, path, _ := strings.Cut(route, " ")
		path = pathParameter.ReplaceAllString(strings.Replace(path, "/v1/sweeps/{id}", sweep, 1), "x")
		var admitted []string
		for _, token := range slices.Sorted(maps.Keys(f.tokens)) {
			before := f.machine.View().AppliedIndex
			got := f.as(token, method, path, bodies[route])
			if got.status != http.StatusForbidden {
				admitted = append(admitted, token)
			} else if f.machine.View().AppliedIndex != before {
				t.Errorf("%s was refused for %s, but has written", route, token)
			}
		}
		if got := strings.Join(admitted, " "); got != allowed[route] {
			t.Errorf("%s admits %q, want %q", route, got, allowed[route])
		}
	}
}

func TestAJobsTokenReadsOnlyQuotasAndFormulas(t *testing.T) {
	f := newTeamFleet(t)
	open := []string{"/healthz", "/readyz", "/v1/formula", "/v1/coefficients"}
	for _, route := range f.listRoutes() {
		path, isRead := strings.CutPrefix(route, "GET ")
		if !isRead {
			continue
		}
		isOpen := slices.Contains(open, path) || strings.HasPrefix(path, "/v1/quota")
		got := f.as("job", http.MethodGet, pathParameter.ReplaceAllString(path, "1"), "")
		if (got.status != http.StatusForbidden) != isOpen {
			t.Errorf("%s: %d %s", route, got.status, got.body)
		}
	}
}

func TestATeamHasItsOwnNames(t *testing.T) {
	f := newTeamFleet(t)
	f.submit("a", 128)
	f.submit("admin", 256)
	f.submit("a", 384) // the admin has not taken it
	f.as("b", http.MethodPost, "/v1/sweeps", f.submission(128)).
		wantProblem(t, 403, api.CodeForbidden, "the matrix test belongs to the team a")

	own := api.Submission{Source: source("128", "'580.1'"), Origin: proto.OriginMeasured, Set: []string{"name=own"}}
	if got := f.as("b", http.MethodPost, "/v1/sweeps", f.marshal(own)); got.status != 200 {
		t.Errorf("the same cells under another name: %s", got.body)
	}
	own.Remeasure = true
	own.Again = true
	f.as("b", http.MethodPost, "/v1/sweeps", f.marshal(own)).
		wantProblem(t, 403, api.CodeForbidden, "shares these cells belongs to the team a")

	for token, workload := range map[string]string{"a": "one", "b": "two"} {
		body := f.importBody(func(g *proto.Group) { g.Workload.Name = workload })
		if got := f.as(token, http.MethodPost, "/v1/coefficients", body); got.status != 200 {
			t.Errorf("%s cannot import %s: %s", token, workload, got.body)
		}
	}
}

func TestWhoOwnsWhatWasStoredWithoutATeam(t *testing.T) {
	f := newTeamFleet(t)
	f.dropsTeams.Store(true)
	cancel := f.submit("a", 128) + "/cancel"
	f.addSweep("nobodys", proto.OriginMeasured, cell(64))
	imported := f.importBody(func(*proto.Group) {})
	want := func(status int, token, path, body string) {
		t.Helper()
		if got := f.as(token, http.MethodPost, path, body); got.status != status {
			t.Errorf("%s at %s: %d %s, want %d", token, path, got.status, got.body, status)
		}
	}
	want(200, "a", "/v1/coefficients", imported)
	if f.machine.View().TeamOfMatrix(proto.OriginMeasured, "test") != "" {
		t.Fatal("a team was stored")
	}
	want(403, "b", cancel, "")
	f.dropsTeams.Store(false)
	want(403, "b", cancel, "")
	want(200, "b", "/v1/sweeps/nobodys/cancel", "")

	// The first to send an import again owns it, even if nothing in it has changed.
	want(200, "a", "/v1/coefficients", imported)
	want(403, "b", "/v1/coefficients", imported)

	// A matrix follows its token into a team, and stays with the team of its name when that token goes.
	f.addToken("a", apiserver.RoleWrite, "b")
	want(403, "a-2", cancel, "")
	want(200, "b", cancel, "")
	delete(f.holders, "a")
	f.storeTokens()
	want(403, "b", cancel, "")
	want(200, "a-2", cancel, "")
}

func TestAReportedSizeBelongsToTheTeamsOfItsJob(t *testing.T) {
	f := newTeamFleet(t)
	f.submit("a", 128)
	size := cell(200, func(c *proto.Cell) { c.Workload.Name = "mine:run" })
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "reported-size-1", Name: "reported-size", By: "b",
		Origin: proto.OriginMeasured, Cells: []proto.Cell{size}, Reported: &registry.ReportedSize{},
		Rollout: &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: registry.TriggerReport}}}})
	const cancel = "/v1/sweeps/reported-size-1/cancel"
	f.as("b", http.MethodPost, cancel, "").wantProblem(t, 403, api.CodeForbidden, "belongs to the team a")
	if got := f.as("a", http.MethodPost, cancel, ""); got.status != 200 {
		t.Error(got.body)
	}
}
