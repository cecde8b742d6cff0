//go:build long

package virtualgpu

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// runPython runs the newest torch on a virtual RTX 5090 and returns its guesses.
func runPython(t *testing.T, args ...string) []Guess {
	t.Helper()
	card, err := FindCard("RTX 5090")
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := Open(t.Context(), Options{Card: card, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	python := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), args...)
	python.Env = gpu.Environ(append(os.Environ(), "OMP_NUM_THREADS=1"))
	if output, err := python.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	guesses, err := gpu.Guesses()
	if err != nil {
		t.Fatal(err)
	}
	return guesses
}

func TestValuesAreTrueOrReported(t *testing.T) {
	script, _ := filepath.Abs("testdata/values.py")
	source, err := os.ReadFile(script)
	if err != nil {
		t.Fatal(err)
	}
	var want []Guess
	for i, line := range strings.Split(string(source), "\n") {
		if strings.HasSuffix(line, "  # guess") {
			want = append(want, Guess{Value, fmt.Sprintf("%s:%d", script, i+1)})
		}
	}
	want = append(want, Guess{Workspace, "cuSOLVER"}, Guess{Workspace, "cuFFT"}, Guess{Unsupported, "cusparseCreateCsr"})
	if got := runPython(t, script); !slices.Equal(got, want) {
		t.Errorf("guessed\n%v, want\n%v", got, want)
	}
}

func TestRanksTalkToEachOther(t *testing.T) {
	got := runPython(t, "-m", "torch.distributed.run", "--nproc-per-node=2", "--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0",
		"--local-addr=127.0.0.1", "testdata/ranks.py")
	if want := []Guess{{Outside, "NCCL's buffers"}}; !slices.Equal(got, want) {
		t.Errorf("guessed %v, want %v", got, want)
	}
}
