//go:build long

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// TestTour plays the manual's blocks of kind `console demo` against the fleet that `make demo` leaves running.
func TestTour(t *testing.T) {
	t.Chdir("../..")
	t.Setenv("OOMFLEET_SERVER", startDemo(t)) // port 7400 may be somebody else's
	sh := &shell{files: map[string]string{"sweep.yaml": saveFirstMatrix(t, "README.md")}, dir: t.TempDir()}
	t.Run("need.sh", checkNeedScript)
	t.Run("Python", checkPythonExample)
	t.Run("unmeasured driver", checkOneWarningPerDriver)
	for _, page := range []string{"docs/concepts.md", "docs/coefficients.md"} {
		sh.play(t, allowOtherFits(blocksOf(t, page, "console demo")))
	}

	// The README comes last, because its sweep changes the formulas. That must cost the demo's users no answer.
	pollAsScheduler(t, func() {
		sh.play(t, allowOtherFits(blocksOf(t, "README.md", "console demo")))
		again := []string{"matrix", "submit", sh.files["sweep.yaml"], "--remeasure", "--wait"}
		if out, errs, code := fleetctl(t, again...); code != exitcode.OK {
			t.Fatalf("--remeasure ends with exit code %d: %s%s", code, out, errs)
		}
	})
}

// allowOtherFits lets a page show one sweep's formulas in full, although the next sweep's may differ a little.
func allowOtherFits(blocks [][]step) [][]step {
	replacements := []struct{ pattern, with string }{
		{`^  \d+-\d+ .*\*B\*L.*`, "  ...-... + ...*B*L..."},
		{`LENGTHS .* TRUSTED`, "LENGTHS ... RESERVE IN MiB ... TRUSTED"},
		{`(fit: \d+ MiB weights) .*`, "$1 ..."},
		{`^    .*\*B\*L.*`, "..."},                    // the rest of a fit
		{`\d+ (MiB, trusted)`, "... $1"},              // the tutorial's value of a formula
		{`(revision |^Sweep \w+-)[0-9a-f]+`, "$1..."}, // a revision, or the end of a sweep's id
	}
	for _, s := range slices.Concat(blocks...) {
		for _, r := range replacements {
			pattern := regexp.MustCompile(r.pattern)
			for i, line := range s.output {
				s.output[i] = pattern.ReplaceAllString(line, r.with)
			}
		}
	}
	return blocks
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
	address, _ := startDev(t, buildFleetctl(t), "dev", "--submit", "deploy/examples/esmfold-small.yaml", "--stay")
	return address
}

// startDev runs `fleetctl dev --stay` until the test ends. Once the sweep has finished, it returns the fleet's address
// and all that the command has printed.
func startDev(t *testing.T, binary string, args ...string) (address, output string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	dev := exec.CommandContext(ctx, binary, args...)
	dev.Cancel = func() error { return dev.Process.Signal(os.Interrupt) }
	dev.WaitDelay = time.Minute
	pipe, err := dev.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	dev.Stdout = dev.Stderr
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		io.Copy(io.Discard, pipe) //nolint:errcheck // any end means the same
		dev.Wait()                //nolint:errcheck // it was told to end
	})
	var printed strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		t.Log(lines.Text())
		printed.WriteString(lines.Text() + "\n")
		if address, ok := strings.CutPrefix(lines.Text(), "look at it in a browser: "); ok {
			return strings.TrimSuffix(address, "/"), printed.String()
		}
	}
	t.Fatal("the fleet ended without the address of its page")
	return "", ""
}
