package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/provision"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
)

// initialised is the fleet that `config init` writes into a new folder.
func initialised(t *testing.T) (*config.Fleet, string) {
	t.Helper()
	dir := t.TempDir()
	_, stderr, _ := fleetctl(t, "config", "init", dir)
	fleet, err := config.Read(filepath.Join(dir, "fleet.yaml"))
	if err != nil {
		t.Fatal(err, stderr)
	}
	return fleet, dir
}

// TestConfigCheckAdvises: each fault is told with the key that mends it.
func TestConfigCheckAdvises(t *testing.T) {
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	good, dir := initialised(t)
	other, _ := initialised(t)
	ready, done := make(chan string, 1), make(chan error, 1)
	go func() { // ends with the test
		done <- natsserver.Run(t.Context(), natsserver.Config{Dir: filepath.Join(dir, "queue"), UsersFile: filepath.Join(dir, provision.UsersFile),
			CertFile: good.API.CertFile, KeyFile: good.API.KeyFile, Ready: func(url string) { ready <- url }})
	}()
	select {
	case good.Queue.URL = <-ready:
		t.Cleanup(func() { <-done })
	case err := <-done:
		t.Fatal(err)
	}
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer plain.Close()
	taken := plain.Listener.Addr().String()
	good.Traces.URL = plain.URL
	good.Coordinators = []config.Coordinator{{ID: "a", Raft: taken, API: "https://" + taken, DataDir: dir}}
	for want, spoil := range map[string]func(*config.Queue){
		"refuses these credentials.*queue.nkey_file": func(q *config.Queue) { q.NKeyFile = other.Queue.NKeyFile },
		"not trusted here.*queue.ca_file":            func(q *config.Queue) { q.CAFile = other.Queue.CAFile },
		"no seed.*check the queue section":           func(q *config.Queue) { q.NKeyFile = q.CAFile },
	} {
		fleet, file := *good, filepath.Join(dir, "spoilt.yaml")
		spoil(&fleet.Queue)
		if err := fleet.Write(file); err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code := fleetctl(t, "config", "check", "--config", file, "--timeout", "2m")
		for _, line := range []string{"queue .*" + want, "file +raft of a and api of a", "traces .*keys are from .*s3.keys", "coordinator a .*perhaps fleetctl dev"} {
			if code != 1 || !regexp.MustCompile("FAILED +"+line).MatchString(stdout) {
				t.Errorf("exit %d, want %q\n%s%s", code, line, stdout, stderr)
			}
		}
	}
}

func TestConfigInitRefusesWhatS3Would(t *testing.T) {
	for _, flag := range []string{"--bucket=My_Traces", "--traces=https://s3.example/bucket"} {
		dir := filepath.Join(t.TempDir(), "fleet")
		_, stderr, code := fleetctl(t, "config", "init", dir, flag)
		if _, err := os.Stat(dir); err == nil || code != exitcode.Usage || !strings.Contains(stderr, "--traces or --bucket") {
			t.Errorf("%s: exit %d, %v, %s", flag, code, err, stderr)
		}
	}
}

func TestConfigCheckReadsAFolderThatIsNotInstalledYet(t *testing.T) {
	dir := t.TempDir()
	ready := make(chan string, 1)
	done := make(chan error, 1)
	server := natsserver.Config{Dir: t.TempDir(), Ready: func(url string) { ready <- url }}
	go func() { done <- natsserver.Run(t.Context(), server) }() // ends with the test
	var queue string
	select {
	case queue = <-ready:
		t.Cleanup(func() { <-done })
	case err := <-done:
		t.Fatal(err)
	}
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	defer s3.Close()
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte("mine:secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(config.EnvAccessKey, "")
	t.Setenv(config.EnvSecretKey, "")
	t.Setenv("OOMFLEET_SERVER", "")
	fleetctl(t, "config", "init", dir, "--hosts=127.0.0.1", "--queue", queue, "--queue-no-login",
		"--traces", s3.URL, "--traces-keys-file", keys)

	stdout, stderr, _ := fleetctl(t, "config", "check", "--config", filepath.Join(dir, "agent", "fleet.yaml"))
	want := []string{"ok +file .*for an agent", "ok +queue", "traces .*access key mine", "note .*copy its"}
	for _, line := range want {
		if !regexp.MustCompile(line).MatchString(stdout) {
			t.Errorf("want %q\n%s%s", line, stdout, stderr)
		}
	}
}
