package setup

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestMain(m *testing.M) {
	s3servertest.Main()
	m.Run()
}

func TestCheckOfACoordinatorTriesTheAgentsKey(t *testing.T) {
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	server := s3servertest.Start(t, s3servertest.Options{})
	folder := t.TempDir()
	for file, access := range map[string]string{"right": s3servertest.AccessKey, "mistyped": "typo"} {
		keys := access + ":" + s3servertest.SecretKey
		if err := os.WriteFile(filepath.Join(folder, file), []byte(keys), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		file, want string
		passes     bool
	}{
		{"right", "the agents' key works too", true},
		{"mistyped", "the agents' key fails", false},
		{"absent", "agent_keys_file was not tested", true},
	} {
		traces := config.Traces{
			URL: server.URL(), Bucket: "traces",
			KeysFile: filepath.Join(folder, "right"), AgentKeysFile: filepath.Join(folder, c.file),
		}
		found, err := tryBothKeys(t.Context(), traces, "agent", ownFleet{isNew: true})
		if (err == nil) != c.passes || !strings.Contains(fmt.Sprint(found, err), c.want) {
			t.Errorf("%s: got %q and %v, want %q", c.file, found, err, c.want)
		}
	}
}

func TestCheckMakesNoBucketInPlaceOfOneThatIsAway(t *testing.T) {
	t.Setenv(config.EnvAccessKey, s3servertest.AccessKey)
	t.Setenv(config.EnvSecretKey, s3servertest.SecretKey)
	traces := config.Traces{URL: s3servertest.Start(t, s3servertest.Options{}).URL(), Bucket: "traces"}
	if found, err := tryAsAgent(t.Context(), traces, "agent"); err != nil || !strings.Contains(found, "not tested") {
		t.Errorf("an agent's check: got %q and %v", found, err)
	}
	if _, err := tryBothKeys(t.Context(), traces, "agent", ownFleet{}); !errors.Is(err, trace.ErrNoBucket) {
		t.Errorf("the check of a fleet that has data: got %v", err)
	}
}

// ownedObjects stands before an S3 server. As Ceph does without a policy, it lets only the key that has stored an
// object read it.
type ownedObjects struct {
	server    http.Handler
	owners    sync.Map
	hasPolicy atomic.Bool
}

func (o *ownedObjects) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key, _, _ := strings.Cut(r.Header.Get("Authorization"), "/")
	if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".txt") {
		o.owners.Store(r.URL.Path, key)
	}
	owner, isOwned := o.owners.Load(r.URL.Path)
	if isOwned && owner != key && !o.hasPolicy.Load() {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	o.server.ServeHTTP(w, r)
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCheckFindsThatCoordinatorsCannotReadWhatAgentsStore(t *testing.T) {
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	folder := t.TempDir()
	writeFile(t, filepath.Join(folder, "users.json"),
		`{"accessAccounts": {"agent": {"access": "agent", "secret": "of-the-agent", "role": "admin"}}}`)
	server := s3servertest.Start(t, s3servertest.Options{AccountsDir: folder})
	gateway := &ownedObjects{server: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Addr})}
	front := httptest.NewServer(gateway)
	defer front.Close()
	withBothKeys := config.Traces{
		URL: front.URL, Bucket: "traces",
		KeysFile:      writeFile(t, filepath.Join(folder, "own"), s3servertest.AccessKey+":"+s3servertest.SecretKey),
		AgentKeysFile: writeFile(t, filepath.Join(folder, "agents"), "agent:of-the-agent"),
	}
	withOwnKey := withBothKeys
	withOwnKey.AgentKeysFile = ""
	check := func(traces config.Traces, wantsRefusal bool) {
		t.Helper()
		found, err := tryBothKeys(t.Context(), traces, "check", ownFleet{isNew: true})
		isRefused := err != nil && strings.Contains(err.Error(), "the coordinators' key cannot read what agents store")
		if isRefused != wantsRefusal || (err != nil) != wantsRefusal {
			t.Errorf("got %q and %v", found, err)
		}
	}

	check(withOwnKey, false) // no agent has stored anything yet
	check(withBothKeys, true)
	check(withOwnKey, true)
	gateway.hasPolicy.Store(true)
	check(withBothKeys, false)
	check(withOwnKey, false)
}
