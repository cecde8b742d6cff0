package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func mustGit(t *testing.T, repository string, args ...string) string {
	t.Helper()
	settings := []string{"-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"}
	out, err := git(repository, append(settings, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

func write(t *testing.T, repository, name, text string) {
	t.Helper()
	file := filepath.Join(repository, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, repository, name, text string) (hash string) {
	t.Helper()
	write(t, repository, name, text)
	mustGit(t, repository, "add", ".")
	mustGit(t, repository, "commit", "-m", name)
	return mustGit(t, repository, "rev-parse", "HEAD")
}

// newRepository has a dense line in its base commit, and another in the commit after it.
func newRepository(t *testing.T) (repository, base string) {
	repository = t.TempDir()
	mustGit(t, repository, "init")
	base = commit(t, repository, "old/p.go", function("a, b := 1, 2"))
	commit(t, repository, "committed/p.go", function("c, d := 1, 2"))
	return repository, base
}

func TestCommittedAndUntrackedFilesAreChecked(t *testing.T) {
	repository, base := newRepository(t)
	write(t, repository, "untracked/p.go", function("e, f := 1, 2"))
	write(t, repository, "untracked/testdata/p.go", function("g, h := 1, 2"))
	var out strings.Builder
	err := run(&out, repository, base, nil)
	message := ":4: several values in one assignment; give each its own line\n"
	if want := "committed/p.go" + message + "untracked/p.go" + message; err == nil || out.String() != want {
		t.Errorf("got %v and\n%swant an error and\n%s", err, &out, want)
	}
}

func TestPathsSelectFindings(t *testing.T) {
	repository, base := newRepository(t)
	for pattern, passes := range map[string]bool{
		"./old/...":      true,
		"./...":          false,
		"./committed":    false,
		"committed/p.go": false,
		"./misspelt":     false,
	} {
		if err := run(io.Discard, repository, base, []string{pattern}); (err == nil) != passes {
			t.Errorf("%s: got the error %v, want to pass: %t", pattern, err, passes)
		}
	}
}

func TestAShallowCloneFails(t *testing.T) {
	repository, base := newRepository(t)
	clone := t.TempDir()
	mustGit(t, clone, "clone", "--depth=1", "file://"+repository, ".")
	err := run(io.Discard, clone, base, nil)
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") {
		t.Errorf("got %v, want the advice to fetch the history", err)
	}
}
