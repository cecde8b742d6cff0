//go:build long

package sandbox

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

const careless = `
import os, sys, urllib.request
def attempt(name, action):
    try:
        action()
        print(name, "worked")
    except OSError:
        print(name, "failed")
attempt("save", lambda: open("model.pt", "w").write("rubbish"))
attempt("delete", lambda: os.remove("data.txt"))
attempt("post", lambda: urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[1], b"loss=1", timeout=10))
open(sys.argv[2] + "/report", "w").write("real")
`

func TestAJobLeavesFilesAndServersAlone(t *testing.T) {
	var posts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	defer server.Close()
	root, err := os.MkdirTemp("", "sandbox-test-") // another user must reach it
	if err != nil {
		t.Fatal(err)
	}
	defer Remove(root) //nolint:errcheck // checked below
	for _, name := range []string{"work", "scratch", "shared"} {
		if err := os.Mkdir(filepath.Join(root, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(root, "work"))
	for _, name := range []string{"model.pt", "data.txt"} {
		if err := os.WriteFile(name, []byte("precious"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	shared := filepath.Join(root, "shared")
	s, err := Wrap([]string{"/usr/bin/python3", "-c", careless, server.URL, shared}, Options{filepath.Join(root, "scratch"), []string{shared}})
	if err != nil {
		t.Fatal(err)
	}
	want := "save worked\ndelete worked\npost failed\n"
	if len(s.ReadOnly) > 0 {
		want = strings.ReplaceAll(want, "worked", "failed")
	}
	if output, err := exec.Command(s.Command[0], s.Command[1:]...).CombinedOutput(); err != nil || string(output) != want {
		t.Errorf("the job said %q (%v), want %q", output, err, want)
	}
	for path, want := range map[string]string{"model.pt": "precious", "data.txt": "precious", shared + "/report": "real"} {
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s holds %q (%v), want %q", path, got, err, want)
		}
	}
	if posts.Load() != 0 {
		t.Error("the job reached a server of the host")
	}
	if err := Remove(root); err != nil {
		t.Error(err)
	}
}

// Root gets its sandbox by another way than other users, so root runs the test again as nobody.
func TestAnOrdinaryUserIsProtectedToo(t *testing.T) {
	again := exec.Command("/proc/self/exe", "-test.run=^TestAJobLeavesFilesAndServersAlone$", "-test.v")
	again.Dir, again.Env = "/", []string{"PATH=" + os.Getenv("PATH")}
	if os.Geteuid() == 0 {
		again.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	if output, err := again.CombinedOutput(); err != nil || !strings.Contains(string(output), "--- PASS") {
		t.Errorf("%v: %s", err, output)
	}
}
