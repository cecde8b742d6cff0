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
		Guess{Workspace, "cuSOLVER"}, Guess{Bounded, "32 cuSOLVER"}, Guess{Bounded, "32 cuFFT"}, Guess{Unsupported, "cusparseCreateCsr"}, Guess{Unsupported, "an option of nvidia-smi"})
	got := runPython(t, "RTX 5090", script)
	got = slices.DeleteFunc(got, func(g Guess) bool { return g.Kind == WorkspaceSize })
	for _, list := range [][]Guess{got, want} {
		slices.SortFunc(list, func(a, b Guess) int { return strings.Compare(a.What, b.What) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("guessed\n%v, want\n%v", got, want)
	}
}

func TestMadeUpValuesAreFollowedThroughTheSource(t *testing.T) {
	gpu := openCard(t, "H100")
	gpu.options.Compared = true
	python := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), "testdata/steering.py")
	python.Env = gpu.Environ(append(os.Environ(), "OMP_NUM_THREADS=1"))
	if output, err := python.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}

func TestExpandableSegmentsComeWithAContext(t *testing.T) {
	runPython(t, "H100", "-c", `import os, subprocess, torch
os.environ["PYTORCH_CUDA_ALLOC_CONF"] = "expandable_segments:True"
held = torch.empty(1 << 20, device="cuda")
used = int(subprocess.check_output(["nvidia-smi", "--query-gpu=memory.used", "--format=csv,noheader,nounits"]))
assert used > 400, used`)
}

func TestGenerationRunsToItsLimit(t *testing.T) {
	got := runPython(t, "H100", "testdata/generate.py")
	if !slices.ContainsFunc(got, func(g Guess) bool { return g.Kind == Limit }) || slices.ContainsFunc(got, func(g Guess) bool { return g.Kind == Value || g.Kind == Most }) {
		t.Errorf("guessed %v, want that generation never stops early, and no size that was guessed", got)
	}
}

func TestRanksTalkToEachOther(t *testing.T) {
	got := runPython(t, "RTX 5090", "-m", "torch.distributed.run", "--nproc-per-node=2", "--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0",
		"--local-addr=127.0.0.1", "testdata/ranks.py")
	if want := []Guess{{Outside, "NCCL's buffers"}}; !slices.Equal(got, want) {
		t.Errorf("guessed %v, want %v", got, want)
	}
}

// Another file system refuses a move with the same error as Landlock before Linux 5.19.
func TestAComparedJobMovesFilesAndReportsItsError(t *testing.T) {
	gpu := openCard(t, "T4")
	gpu.options.Compared = true
	const script = `import os, pathlib, sys, tempfile
with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
    pathlib.Path(folder, "kernel").write_text("moved")
    pathlib.Path(folder, "kernel").replace(sys.argv[1])
    assert not os.listdir(folder)
__name__, repo_id = "huggingface_hub.file_download", "some/model"
raise OSError("no network.\nCheck it.")`
	target := filepath.Join(t.TempDir(), "kernel")
	python := exec.CommandContext(t.Context(), "python3", "-c", script, target)
	python.Env = gpu.Environ(os.Environ())
	output, _ := python.CombinedOutput()
	text, _ := os.ReadFile(target)
	got, err := gpu.Guesses()
	if want := []Guess{{Exception, "OSError: no network. Check it."}, {Download, "some/model"}}; err != nil || string(text) != "moved" || !slices.Equal(got, want) {
		t.Errorf("the file holds %q, and the guesses are %v (%v)\n%s", text, got, err, output)
	}
}

func TestAForkCannotUseADriverThatItsParentHasStarted(t *testing.T) {
	runPython(t, "RTX 5090", "-c", `import ctypes, os, torch
driver, number, context = ctypes.CDLL("libcuda.so.1"), ctypes.c_int(), ctypes.c_void_p()
def count(): return driver.cuDeviceGetCount(ctypes.byref(number))
def in_fork(call):
    if os.fork() == 0:
        os._exit(call())
    return os.waitstatus_to_exitcode(os.wait()[1])
calls = [lambda: driver.cuInit(0), lambda: driver.cuDevicePrimaryCtxRetain(ctypes.byref(context), 0),
         lambda: driver.cudaMalloc(ctypes.byref(context), ctypes.c_size_t(1))]
NOT_INITIALIZED = 3

os.environ["PYTORCH_NVML_BASED_CUDA_CHECK"] = "1"
assert torch.cuda.is_available() and count() == NOT_INITIALIZED
assert [in_fork(call) for call in calls] == [0, 0, 0]

del os.environ["PYTORCH_NVML_BASED_CUDA_CHECK"]
assert torch.cuda.is_available() and count() == 0 and not torch.cuda.is_initialized()
assert [in_fork(call) for call in (*calls, count)] == [NOT_INITIALIZED] * 4
torch.zeros(1, device="cuda")`)
}
