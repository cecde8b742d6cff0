//go:build long

package oracle

import (
	"errors"
	"flag"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/proto"
)

var standingHistories = flag.Uint64("standing.n", 3, "how many of the oracle's histories the teams follow")

func TestTeamsAreToldWhatClusterStatusSays(t *testing.T) {
	t.Parallel()
	fleetctl := filepath.Join(t.TempDir(), "fleetctl")
	build := exec.Command("go", "build", "-o", fleetctl, "../../../../cmd/fleetctl")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	var counts StandingCounts
	for seed := range *standingHistories {
		t.Run(fmt.Sprint("seed ", seed+1), func(t *testing.T) {
			PlayWithTeams(t, seed+1, team{t, fleetctl}.read, &counts)
		})
	}
	t.Logf("%+v", counts)
	if min(counts.Listed, counts.Trusted, counts.Cured) == 0 {
		t.Errorf("the histories have shown too little: %+v", counts)
	}
}

// team reads the screens and pages of its matrix.
type team struct {
	t        *testing.T
	fleetctl string
}

func (r team) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// read starts a new API each time, because that keeps the list of agents for longer than a step of a history takes.
func (r team) read(fleet toyfleet.Served, id proto.MatrixID) (v TeamView) {
	handler, err := apiserver.New(apiserver.Deps{ID: "a", Sweeps: fleet, Registry: fleet, Traces: fleet, Agents: fleet})
	r.must(err)
	handler, err = web.New(handler, apiserver.BuiltInClient, slog.New(slog.DiscardHandler))
	r.must(err)
	server := httptest.NewServer(handler)
	defer server.Close()
	client, err := api.NewClient(server.URL)
	r.must(err)

	v.Standing, err = client.Standing(r.t.Context(), id)
	r.must(err)
	found, err := client.Health(r.t.Context())
	r.must(err)
	for _, f := range found.Findings {
		if f.Sweeps == nil {
			continue
		}
		for _, listed := range *f.Sweeps {
			if listed.Matrix.Name == v.Matrix {
				v.Listed = &listed
			}
		}
	}

	v.Texts = map[string]string{}
	for _, command := range []string{"status", "diff"} {
		v.Texts["matrix "+command] = r.run("matrix", command, v.Matrix, "--server", server.URL)
	}
	for _, path := range []string{"/sweeps/" + string(id), "/compare?after=" + string(id)} {
		page := r.get(server.URL + path)
		v.Texts[path] = readBelowHeading(page)
		if green.MatchString(page) {
			v.Green = append(v.Green, path)
		}
	}
	return v
}

var (
	green = regexp.MustCompile(`badge good">trusted|banner good`)
	tag   = regexp.MustCompile(`<[^>]*>`)
)

func readBelowHeading(page string) string {
	_, below, _ := strings.Cut(page, "</h1>")
	return inOneLine(html.UnescapeString(tag.ReplaceAllString(below, " ")))
}

func inOneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// run returns a command's standard output. Its exit code tells of failed cells and of changes, so any will do.
func (r team) run(arguments ...string) string {
	output, err := exec.CommandContext(r.t.Context(), r.fleetctl, arguments...).Output()
	if _, hasExited := errors.AsType[*exec.ExitError](err); !hasExited {
		r.must(err)
	}
	return inOneLine(string(output))
}

func (r team) get(address string) string {
	response, err := http.Get(address)
	r.must(err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	r.must(err)
	return string(page)
}
