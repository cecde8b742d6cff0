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

func openCard(t *testing.T, name string) *GPU {
	t.Helper()
	card, err := FindCard(name)
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := Open(t.Context(), Options{Card: card, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	return gpu
}

// runPython runs the newest torch on a virtual card and returns its guesses.
func runPython(t *testing.T, card string, args ...string) []Guess {
	t.Helper()
	gpu := openCard(t, card)
	python := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), args...)
	python.Env = gpu.Environ(append(os.Environ(), "OMP_NUM_THREADS=1"))
	if output, err := python.CombinedOutput(); err != nil || strings.Contains(string(output), "Exception ignored") {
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
		if _, kind, found := strings.Cut(line, "  # guess: "); found {
			want = append(want, Guess{Kind(kind), fmt.Sprintf("%s:%d", script, i+1)})
		}
	}
	want = append(want, Guess{Optional, "cuDNN's convolutions"}, Guess{Fallback, "a convolution"}, Guess{Workspace, "cuDNN's CTC loss"},
		Guess{Workspace, "cuSOLVER"}, Guess{Workspace, "cuFFT"}, Guess{Unsupported, "cusparseCreateCsr"}, Guess{Unsupported, "an option of nvidia-smi"})
	got := runPython(t, "RTX 5090", script)
	for _, list := range [][]Guess{got, want} {
		slices.SortFunc(list, func(a, b Guess) int { return strings.Compare(a.What, b.What) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("guessed\n%v, want\n%v", got, want)
	}
}

func TestGenerationRunsToItsLimit(t *testing.T) {
	got := runPython(t, "H100", "testdata/generate.py")
	if len(got) == 0 || slices.ContainsFunc(got, func(g Guess) bool { return g.Kind != Limit }) {
		t.Errorf("guessed %v, want only that generation never stops early", got)
	}
}

func TestRanksTalkToEachOther(t *testing.T) {
	got := runPython(t, "RTX 5090", "-m", "torch.distributed.run", "--nproc-per-node=2", "--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0",
		"--local-addr=127.0.0.1", "testdata/ranks.py")
	if want := []Guess{{Outside, "NCCL's buffers"}}; !slices.Equal(got, want) {
		t.Errorf("guessed %v, want %v", got, want)
	}
}
