package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
)

// Google's role Storage Object User may use and list objects, and has no right on the bucket itself.
func TestRightsOnObjectsAreEnough(t *testing.T) {
	t.Setenv(config.EnvAccessKey, s3servertest.AccessKey) // so no other source of keys is asked
	t.Setenv(config.EnvSecretKey, s3servertest.SecretKey)
	server := s3servertest.Start(t, s3servertest.Options{})
	if _, err := OpenTraces(t.Context(), config.Traces{URL: server.URL(), Bucket: "existing"}, "", slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	objects := httputil.NewSingleHostReverseProxy(target)
	google := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		onBucket := !strings.Contains(strings.Trim(r.URL.Path, "/"), "/")
		if onBucket && !r.URL.Query().Has("list-type") || strings.HasPrefix(r.URL.Path, "/foreign") {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>Access denied.</Message></Error>")
			return
		}
		objects.ServeHTTP(w, r)
	}))
	defer google.Close()
	for bucket, want := range map[string]string{"existing": "<nil>", "missing": "bucket missing does not exist", "foreign": "is denied access to bucket foreign"} {
		if _, err := OpenTraces(t.Context(), config.Traces{URL: google.URL, Bucket: bucket}, "", slog.New(slog.DiscardHandler)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", bucket, err, want)
		}
	}
}

func TestAFolderThatMayNotBeMountedIsReported(t *testing.T) {
	for name, folder := range map[string]string{"missing": filepath.Join(t.TempDir(), "traces"), "empty mount point": t.TempDir()} {
		var out strings.Builder
		log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
		for range 2 { // the second time, the store is there
			if _, err := OpenTraces(t.Context(), config.Traces{Dir: folder}, "agent", log); err != nil {
				t.Fatal(err)
			}
			if strings.Count(out.String(), "not mounted") != 1 || !strings.Contains(out.String(), folder) {
				t.Errorf("%s: want one warning that names the folder, got %q", name, out.String())
			}
		}
	}
}

func TestStoreCheckSaysTheSameEachTime(t *testing.T) {
	cfg := config.Traces{Dir: filepath.Join(t.TempDir(), "traces")}
	store, err := OpenTraces(t.Context(), cfg, "", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	watch := newStoreWatch(store, cfg)
	go watch.run(t.Context()) //nolint:errcheck // it ends with the test
	check := watch.check
	if found := check(t.Context()).Findings; len(found) > 0 {
		t.Errorf("a good store: %v", found)
	}
	if err := os.RemoveAll(cfg.Dir); err != nil {
		t.Fatal(err)
	}
	first := fmt.Sprintf("%#v", check(t.Context()).Findings) // with the detail
	second := fmt.Sprintf("%#v", check(t.Context()).Findings)
	if first != second || !strings.Contains(first, "holds no trace store") {
		t.Errorf("a lost folder:\n%s\n%s", first, second)
	}
}

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "internal" { // as fleetctl internal guard, below which an agent starts its runner
		os.Exit(child.Guard(os.Args[3:]))
	}
	s3servertest.Main()
	m.Run()
}

func TestOnlyAgentsUseTheAgentsKeys(t *testing.T) {
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	server := s3servertest.Start(t, s3servertest.Options{})
	folder := t.TempDir()
	traces := config.Traces{
		URL: server.URL(), Bucket: "traces",
		KeysFile: filepath.Join(folder, "absent.keys"), AgentKeysFile: filepath.Join(folder, "agent.keys"),
	}
	keys := s3servertest.AccessKey + ":" + s3servertest.SecretKey
	if err := os.WriteFile(traces.AgentKeysFile, []byte(keys), 0o600); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	if _, err := OpenTraces(t.Context(), traces, "agent", log); err != nil {
		t.Errorf("an agent: %v", err)
	}
	_, err := OpenTraces(t.Context(), traces, "", log)
	if !strings.Contains(fmt.Sprint(err), "absent.keys") {
		t.Errorf("a coordinator must miss its own keys, but got %v", err)
	}
}
