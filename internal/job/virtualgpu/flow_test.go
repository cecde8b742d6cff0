package virtualgpu

import (
	"os"
	"os/exec"
	"testing"
)

func TestOnlyValuesThatReachTheCardAreGuesses(t *testing.T) {
	python := exec.CommandContext(t.Context(), "python3", "-B", "testdata/flow.py")
	python.Env = append(os.Environ(), "PYTHONPATH=.")
	if output, err := python.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}
