//go:build long

package measure

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// A wrapper may ignore the signal with which Slurm warns of the time limit. This fails if Go's runtime drops its table.
func TestReleaseBuildKeepsAllIgnoredSignals(t *testing.T) {
	tests := filepath.Join(t.TempDir(), "tests")
	build := exec.Command("go", "test", "-c", "-vet=off", "-tags=linkname", "-ldflags=-s -checklinkname=0", "-o", tests)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, wrapper := range []string{"true", "trap '' USR1", "trap '' HUP INT QUIT TERM USR1 USR2 PIPE ALRM XCPU 40"} {
		checkIgnoredSignals(t, tests, wrapper)
	}
}
