package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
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
		if code != exitcode.OK || err != nil || !strings.Contains(errs, "Added the line to tokens.") {
			t.Fatalf("exit code %d, %s, %v", code, errs, err)
		}
		if err := os.WriteFile("tokens", []byte(strings.TrimSpace(string(text))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tokens, err := apiserver.OpenTokens("tokens", nil)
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
		"new":                           {exitcode.Usage, "name the same file"},
		"./new":                         {exitcode.Usage, "name the same file"},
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

func TestNobodyIsToldToRemoveTheTokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	addToken(t, "first", "tokens")
	errs, code := addToken(t, "tokens", "./tokens")
	text, err := os.ReadFile("tokens")
	if code != exitcode.Usage || !strings.Contains(errs, "name the same file") {
		t.Errorf("exit code %d: %s", code, errs)
	}
	if err != nil || strings.Count(string(text), "\n") != 1 {
		t.Errorf("the token file has become %q, %v", text, err)
	}
}

func TestATokenThatCannotBeShownIsNotCreated(t *testing.T) {
	t.Chdir(t.TempDir())
	const old = "# ours\n"
	if err := os.WriteFile("tokens", []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	_, closed := io.Pipe()
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"--add=tokens", "--add=tokens --json", "--add=tokens --output=new", "--output=new"} {
		var errs strings.Builder
		args := strings.Fields("token new --role=read --name=a " + flags)
		code := program().Execute(t.Context(), args, cli.Streams{Out: closed, Err: &errs})
		if code != exitcode.Failed || !strings.Contains(errs.String(), "no token was created: write the output") {
			t.Errorf("%s: exit code %d: %s", flags, code, &errs)
		}
		if text, err := os.ReadFile("tokens"); err != nil || string(text) != old {
			t.Fatalf("%s: the token file has become %q, %v", flags, text, err)
		}
		if _, err := os.Stat("new"); err == nil {
			t.Fatalf("%s: the secret is still there", flags)
		}
	}
}

func TestOnlyTheCommentsOfATokenFileMayBeInWindows1252(t *testing.T) {
	t.Chdir(t.TempDir())
	line := "read j\xf6rg never sha256:" + strings.Repeat("0", 64) + "\n"
	for text, isRefused := range map[string]bool{line: true, "# " + line: false} {
		if err := os.WriteFile("tokens", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := apiserver.OpenTokens("tokens", nil); errors.Is(err, plaintext.ErrLetters) != isRefused {
			t.Errorf("%q: %v", text, err)
		}
	}
}
