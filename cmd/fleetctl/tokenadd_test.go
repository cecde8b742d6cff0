package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// addToken writes the secret to a file with the token's name.
func addToken(t *testing.T, name, tokens string) (errs string, code int) {
	t.Helper()
	_, errs, code = fleetctl(t, "token", "new", "--role=read", "--name", name, "--output", name, "--add", tokens)
	return errs, code
}

func TestATokenIsAddedToAFileWithoutItsLastNewline(t *testing.T) {
	t.Chdir(t.TempDir())
	names := []string{"first", "second"}
	for _, name := range names {
		errs, code := addToken(t, name, "tokens")
		text, err := os.ReadFile("tokens")
		if code != exitcode.OK || err != nil {
			t.Fatalf("exit code %d, %s, %v", code, errs, err)
		}
		if err := os.WriteFile("tokens", []byte(strings.TrimSpace(string(text))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tokens, err := api.OpenTokens("tokens", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		text, errRead := os.ReadFile(name)
		holder, err := tokens.Check(secret.Of(strings.TrimSpace(string(text))), time.Now())
		if errRead != nil || err != nil || holder.Name != name {
			t.Errorf("the token %s is taken for %q: %v, %v", name, holder.Name, errRead, err)
		}
	}
}

func TestAFailedAddLeavesNoSecret(t *testing.T) {
	t.Chdir(t.TempDir())
	const broken = "# ours\nread a never\n"
	if err := os.WriteFile("broken", []byte(broken), 0o600); err != nil {
		t.Fatal(err)
	}
	for tokens, want := range map[string]struct {
		code int
		says string
	}{
		"broken":                        {exitcode.Usage, "broken: line 2: each line must have"},
		"new":                           {exitcode.Usage, "new: line 1"}, // the secret's own file
		filepath.Join("none", "tokens"): {exitcode.Failed, "no such file"},
		".":                             {exitcode.Failed, "is a directory"},
	} {
		errs, code := addToken(t, "new", tokens)
		if code != want.code || !strings.Contains(errs, want.says) || strings.Contains(errs, "oomfleet_") {
			t.Errorf("%s: exit code %d: %s", tokens, code, errs)
		}
		if _, err := os.Stat("new"); err == nil {
			t.Fatalf("%s: the secret is still there", tokens)
		}
	}
	if text, err := os.ReadFile("broken"); err != nil || string(text) != broken {
		t.Errorf("the token file has become %q, %v", text, err)
	}
}
