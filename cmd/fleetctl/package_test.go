package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/matrix"
)

func TestCarriedExamplesAreMatrices(t *testing.T) {
	for _, name := range append(deploy.Examples(), "nightly.yaml") {
		source, stderr, _ := fleetctl(t, "matrix", "example", name)
		if _, err := matrix.Parse([]byte(source), matrix.Options{}); err != nil || strings.Contains(source, "../") {
			t.Errorf("%s: %v %s\n%s", name, err, stderr, source)
		}
	}
	if _, stderr, code := fleetctl(t, "matrix", "example", "none"); code != exitcode.Usage || !strings.Contains(stderr, "nightly") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

func TestVersionFlags(t *testing.T) {
	for line, want := range map[string]string{"--version": "(protocol ", "--version --json": `"protocol"`, "version --notices": "hashicorp/raft (LICENSE)"} {
		if stdout, stderr, code := fleetctl(t, strings.Fields(line)...); code != exitcode.OK || !strings.Contains(stdout, want) {
			t.Errorf("%s: exit %d, %.200s%s", line, code, stdout, stderr)
		}
	}
}

// TestSystemdUnits: each starts a command that exists, and names its man page.
func TestSystemdUnits(t *testing.T) {
	man := t.TempDir()
	if _, stderr, code := fleetctl(t, "internal", "man", man); code != exitcode.OK {
		t.Fatal(stderr)
	}
	for _, name := range []string{"coordinator@", "agent@", "queue", "store"} {
		unit, err := os.ReadFile("../../deploy/systemd/oomfleet-" + name + ".service")
		m := regexp.MustCompile(`(?s)man:(\S+)\(1\).*ExecStart=fleetctl ([^$\n]+)`).FindStringSubmatch(string(unit))
		if m == nil {
			t.Fatalf("%s: no man page or no command (%v)", name, err)
		}
		_, errPage := os.Stat(filepath.Join(man, m[1]+".1"))
		c, rest, err := program().NewRoot(cli.Streams{}).Find(strings.Fields(m[2]))
		if err := errors.Join(errPage, err, c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
