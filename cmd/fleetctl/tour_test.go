//go:build long

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestTour plays the README's blocks of kind `console demo` against the fleet
// that `make demo` leaves running.
func TestTour(t *testing.T) {
	t.Chdir("../..")
	server := startDemo(t)
	t.Setenv("OOMFLEET_SERVER", server) // port 7400 may be somebody else's
	blocks := blocksOf(t, "README.md", "console demo")
	(&shell{files: map[string]string{"sweep.yaml": saveFirstMatrix(t, "README.md")}, dir: t.TempDir()}).play(t, blocks)
}

// buildFleetctl must be called in the repository's root.
func buildFleetctl(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "fleetctl")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "./cmd/fleetctl").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// startDemo returns the address of the demo's fleet once its matrix has settled.
func startDemo(t *testing.T) string {
	t.Helper()
	binary := buildFleetctl(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	demo := exec.CommandContext(ctx, binary, "dev", "--submit", "deploy/examples/esmfold-small.yaml", "--stay")
	demo.Cancel = func() error { return demo.Process.Signal(os.Interrupt) }
	demo.WaitDelay = time.Minute
	stderr, err := demo.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := demo.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		io.Copy(io.Discard, stderr)
		demo.Wait()
	})
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		t.Log(lines.Text())
		if address, ok := strings.CutPrefix(lines.Text(), "look at it in a browser: "); ok {
			return strings.TrimSuffix(address, "/")
		}
	}
	t.Fatal("the demo ended without the address of its page")
	return ""
}
