package apiserver_test

import (
	"bufio"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// sweepWithSecrets stores a finished sweep as release 0.14.0 would, and returns the digest of a trace.
func (f *teamFleet) sweepWithSecrets() (digest proto.Digest) {
	var cells []proto.Cell
	for _, length := range []int{128, 192, 256, 320, 384} {
		cells = append(cells, cell(length, func(c *proto.Cell) {
			c.Env = map[string]string{"HF_TOKEN": "hunter2", "DTYPE": "half"}
			c.Workload.Params = map[string]string{"api_key": `hunter3<"&`}
		}))
	}
	f.addSweep("gated", proto.OriginMeasured, cells...)
	for _, c := range cells {
		events := []allocator.Event{{Action: allocator.Alloc, Addr: 1 << 30, Size: 512}}
		ref, err := f.traces.PutTrace(f.Context(), events, trace.Meta{Cell: c, Origin: proto.OriginMeasured})
		f.must(err)
		digest = ref.Digest
		f.record(proto.OriginMeasured, c, digest)
		boundary := proto.Boundary{Boundary: reserved(c.SeqLen, 1)}
		f.settle(proto.OriginMeasured, c, registry.Settlement{State: proto.CellCertified, Boundary: boundary})
	}
	f.fit(proto.OriginMeasured, cells...)
	return digest
}

func TestNoRouteServesAStoredCredential(t *testing.T) {
	f := newTeamFleet(t)
	digest := f.sweepWithSecrets()
	fill := strings.NewReplacer("{id}", "gated", "{digest}", string(digest), "{lengths}", "128,256",
		"{cell}", string(f.machine.View().Sweeps["gated"].Cells[0]), "/v1/watch", "/v1/watch?since=0&follow=false")
	paths := []string{"/v1/quota?seq_len=128", "/v1/formula?seq_len=128"}
	for _, route := range f.listRoutes() {
		if path, isRead := strings.CutPrefix(route, "GET "); isRead {
			paths = append(paths, fill.Replace(path))
		}
	}
	hiding := 0
	for _, path := range paths {
		got := f.as("read", http.MethodGet, path, "")
		if strings.Contains(got.body, "hunter") {
			t.Errorf("%s shows it: %.3000s", path, got.body)
		}
		if strings.Contains(got.body, `"DTYPE":"half","HF_TOKEN":"[secret]"`) {
			hiding++
		}
	}
	if hiding < 5 {
		t.Errorf("only %d routes show the variables at all", hiding)
	}

	download := "/v1/traces/" + string(digest)
	for _, path := range []string{download, download + "/url"} {
		f.as("a", http.MethodGet, path, "").wantProblem(t, 403, api.CodeForbidden, "HF_TOKEN")
	}
	for _, path := range []string{download, "/v1/backup"} {
		if got := f.as("admin", http.MethodGet, path, ""); got.status != http.StatusOK {
			t.Errorf("%s for an admin: %s", path, got.body)
		}
	}
}

func TestAQuestionMayNameACredentialOrWhatStandsForIt(t *testing.T) {
	f := newTeamFleet(t)
	f.sweepWithSecrets()
	for value, isFound := range map[string]bool{"hunter2": true, "[secret]": true, "another": false} {
		query := url.Values{"env": {"DTYPE=half", "HF_TOKEN=" + value}}
		got := f.as("read", http.MethodGet, "/v1/coefficients?target=reserved&"+query.Encode(), "")
		if strings.Contains(got.body, `"terms"`) != isFound || strings.Contains(got.body, "hunter") {
			t.Errorf("with %s: %d %.300s", value, got.status, got.body)
		}
	}
}

func TestAWatchEndsWithItsToken(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*apiserver.Holder)
		isIdle bool
	}{
		"revoked": {change: func(h *apiserver.Holder) {
			*h = apiserver.Holder{Name: "another", Role: apiserver.RoleRead}
		}},
		"expired":      {change: func(h *apiserver.Holder) { h.Expires = time.Now().Add(-time.Second) }, isIdle: true},
		"a lower role": {change: func(h *apiserver.Holder) { h.Role = apiserver.RoleJob }},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTeamFleet(t)
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.url+"/v1/watch", nil)
			f.must(err)
			request.Header.Set("Authorization", "Bearer "+f.tokens["read"])
			response, err := (&http.Client{Timeout: time.Minute}).Do(request)
			f.must(err)
			defer response.Body.Close()
			stream := bufio.NewReader(response.Body)
			if first, err := stream.ReadString('\n'); err != nil || first != "event: hello\n" {
				t.Fatalf("the stream begins with %q: %v", first, err)
			}
			holder := f.holders["read"]
			c.change(&holder)
			f.holders["read"] = holder
			f.storeTokens()
			if !c.isIdle {
				f.addSweep("afterwards", proto.OriginMeasured, cell(128))
			}
			rest, err := io.ReadAll(stream)
			hasEnded := err == nil && strings.Contains(string(rest), "event: end")
			if !hasEnded || strings.Contains(string(rest), "afterwards") {
				t.Errorf("the stream goes on with %s (%v)", rest, err)
			}
		})
	}
}
