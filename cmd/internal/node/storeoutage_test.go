package node

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/test/s3servertest"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestARestartMakesNoStoreInThePlaceOfOneThatIsAway(t *testing.T) {
	t.Setenv(config.EnvAccessKey, s3servertest.AccessKey)
	t.Setenv(config.EnvSecretKey, s3servertest.SecretKey)
	server := s3servertest.Start(t, s3servertest.Options{})
	mountPoint := t.TempDir()
	log := slog.New(slog.DiscardHandler)
	for folder, traces := range map[string]config.Traces{
		mountPoint:              {Dir: mountPoint},
		server.Dir + "/buckets": {URL: server.URL(), Bucket: "traces"},
	} {
		if _, err := ReopenTraces(t.Context(), traces, "agent", log); !mayBeStarting(err) {
			t.Errorf("an agent must wait for its store, and got %v", err)
		}
		restarted := &backends{log: log, hasData: true, hasRegistry: true}
		store, err := restarted.openTraces(t.Context(), traces)
		if err != nil {
			t.Fatal(err)
		}
		_, err = store.GetProgram(t.Context(), trace.DigestOf(nil))
		if errTest := restarted.postponed[0](t.Context()); !errors.Is(err, trace.ErrRefused) || errTest == nil {
			t.Errorf("a read gives %v, and the coordinator's test %v", err, errTest)
		}
		if made, _ := os.ReadDir(folder); len(made) > 0 {
			t.Errorf("%s holds %v", folder, made)
		}
		if _, err := (&backends{log: log}).openTraces(t.Context(), traces); err != nil {
			t.Errorf("a first start: %v", err)
		}
		if err := restarted.postponed[0](t.Context()); err != nil {
			t.Errorf("once the store is there: %v", err)
		}
	}
}

// Fault: S3 is down behind a proxy that answers 404. Then: no object counts as missing.
func TestAnObjectIsMissingOnlyFromAStoreThatIsThere(t *testing.T) {
	t.Setenv(config.EnvAccessKey, s3servertest.AccessKey)
	t.Setenv(config.EnvSecretKey, s3servertest.SecretKey)
	service := &url.URL{Scheme: "http", Host: s3servertest.Start(t, s3servertest.Options{}).Addr}
	var failuresLeft atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failuresLeft.Add(-1) >= 0 {
			http.NotFound(w, r)
			return
		}
		httputil.NewSingleHostReverseProxy(service).ServeHTTP(w, r)
	}))
	defer proxy.Close()
	traces := config.Traces{URL: proxy.URL, Bucket: "traces", Region: "us-east-1"}
	opened, err := OpenTraces(t.Context(), traces, "", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	store := watchedStore{opened, newStoreWatch(opened, traces)}
	digest, err := store.PutProgram(t.Context(), []byte("{}"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.GetProgram(t.Context(), trace.DigestOf(nil)); !errors.Is(err, trace.ErrNotFound) {
		t.Errorf("an object that is missing: %v", err)
	}
	failuresLeft.Store(1)
	if _, err := store.GetProgram(t.Context(), digest); err != nil {
		t.Errorf("in the last moment of an outage: %v", err)
	}
	failuresLeft.Store(1000)
	if _, err := store.GetProgram(t.Context(), digest); err == nil || errors.Is(err, trace.ErrNotFound) {
		t.Errorf("during an outage: %v", err)
	}
}
