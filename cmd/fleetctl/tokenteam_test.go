package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

func TestATokensTeamIsItsNameUnlessOneIsGiven(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, team := range map[string]string{"ci": "", "ci-2": "ci"} {
		_, errs, code := fleetctl(t, "token", "new", "--role=write", "--name", name, "--team", team,
			"--output", name, "--add", "tokens")
		tokens, err := apiserver.OpenTokens("tokens", nil)
		if code != exitcode.OK || err != nil {
			t.Fatalf("exit code %d, %s, %v", code, errs, err)
		}
		token, err := secret.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if holder, err := tokens.Check(token, time.Now()); err != nil || holder.TeamName() != "ci" {
			t.Errorf("%s is in the team %q: %v", name, holder.TeamName(), err)
		}
	}
	// A coordinator of 0.14.0 reads only lines without a team.
	if text, err := os.ReadFile("tokens"); err != nil || strings.Count(string(text), "team=") != 1 {
		t.Errorf("the file has %s: %v", text, err)
	}
	if _, errs, code := fleetctl(t, "token", "new", "--role=write", "--name=x", "--team=a b"); code != exitcode.Usage {
		t.Errorf("a team of two words: exit code %d, %s", code, errs)
	}
}
