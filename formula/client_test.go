package formula

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const oneItem = `{"coefficients": [{"group": {"driver": "1-virtual"}, "revision": 2, "terms": [{"name": "fixed", "value": 5}]}]}`

// inProcess hands requests to a handler, so that a test can name any host and reach none.
type inProcess http.HandlerFunc

func (h inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestTokenIsNeverSentUnencryptedToAnotherMachine(t *testing.T) {
	for _, c := range []struct {
		server         string
		insecure, sent bool
	}{
		{"http://fleet.example", false, false}, {"http://192.0.2.1:7400", false, false}, {"http://fleet.example", true, true},
		{"https://fleet.example", false, true}, {"http://localhost:7400", false, true}, {"http://127.0.0.1", false, true}, {"http://[::1]", false, true},
	} {
		header := ""
		client := Client{Servers: c.server, Token: "word", Insecure: c.insecure, Transport: inProcess(func(w http.ResponseWriter, r *http.Request) {
			header = r.Header.Get("Authorization")
			io.WriteString(w, oneItem)
		})}
		if _, err := client.Fetch(t.Context(), Query{Driver: "all"}); (header == "Bearer word") != c.sent || (err == nil) != c.sent {
			t.Errorf("%+v: header %q, error %v", c, header, err)
		}
	}
}

func TestFetchSaysWhyThereIsNoFormula(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
		notFound   bool
	}{
		{http.StatusOK, oneItem, "virtual GPU", true},
		{http.StatusOK, `{"missing": [{"message": "sweep it"}]}`, "sweep it", true},
		{http.StatusOK, `{}`, "coefficients get", true},
		{http.StatusNotFound, `{"message": "no such revision"}`, "no such revision", true},
		{http.StatusForbidden, `{"message": "wrong role"}`, "wrong role", false},
		{http.StatusOK, `<html>`, "not a coordinator", false},
	} {
		client := Client{Servers: "http://localhost", Transport: inProcess(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		})}
		if _, err := client.Fetch(t.Context(), Query{}); err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, ErrNotFound) != c.notFound {
			t.Errorf("%s: %v", c.body, err)
		}
	}
}

func TestZeroClientReadsTheEnvironment(t *testing.T) {
	var got *http.Request
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r
		io.WriteString(w, oneItem)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\xff\xfew\x00o\x00r\x00d\x00\r\x00\n\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OOMFLEET_SERVER", server.URL+"/")
	t.Setenv("OOMFLEET_TOKEN", "")
	t.Setenv("OOMFLEET_TOKEN_FILE", file)
	f, err := Client{}.Fetch(t.Context(), Query{Origin: "simulated", Params: map[string]string{"a": "b"}})
	if err != nil || f.Revision != 2 {
		t.Fatalf("%+v: %v", f, err)
	}
	const want = "as_of=0&chunk_size=0&compact=true&env=none&origin=simulated&param=a%3Db&quota_kind=allocator&revision=0&target=reserve"
	if got.URL.RawQuery != want || got.Header.Get("Authorization") != "Bearer word" {
		t.Errorf("asked %s with %v", got.URL, got.Header)
	}
	t.Setenv("OOMFLEET_CA", file)
	if _, err := (Client{}).Fetch(t.Context(), Query{}); err == nil || !strings.Contains(err.Error(), "no PEM certificate") {
		t.Errorf("with a wrong CA file: %v", err)
	}
}

func TestACoordinatorGetsTenSecondsToAnswer(t *testing.T) {
	var deadline time.Time
	c := Client{Servers: "https://coordinator.invalid", Token: "secret", Transport: inProcess(func(w http.ResponseWriter, r *http.Request) {
		deadline, _ = r.Context().Deadline()
		io.WriteString(w, oneItem)
	})}
	start := time.Now()
	_, err := c.Fetch(t.Context(), Query{Origin: "simulated"})
	if asked := deadline.Add(-10 * time.Second); err != nil || asked.Before(start) || asked.After(time.Now()) {
		t.Errorf("a request at %v has the deadline %v: %v", start, deadline, err)
	}
}

func TestATokenDoesNotFollowARedirect(t *testing.T) {
	var paths []string
	client := Client{Servers: "http://127.0.0.1:7400", Token: "secret", Transport: inProcess(func(w http.ResponseWriter, r *http.Request) {
		if paths = append(paths, r.URL.Path); len(paths) == 1 {
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		}
	})}
	if _, err := client.Fetch(t.Context(), Query{}); err == nil || len(paths) != 1 {
		t.Errorf("the client asked for %v: %v", paths, err)
	}
}
