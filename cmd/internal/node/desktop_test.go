//go:build long

package node

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// desktopJob holds seq_len MiB of tensors, and 70 MiB outside the allocator from its middle on. It also plays the
// desktop, so that this changes at a known step.
const desktopJob = `import ctypes, os, pathlib, time, torch

def hold(run):
    folder = pathlib.Path(os.environ["OOMFLEET_VIRTUAL_FOLDER"])
    kept = []
    for step in range(4):
        if str(step) == run.params.get("step"):
            (folder / "new").write_text(run.params["desktop"])
            os.replace(folder / "new", folder / "desktop")
        if step == 1:
            ctypes.CDLL(None).cudaMalloc(ctypes.byref(ctypes.c_void_p()), ctypes.c_size_t(70 << 20))
        if step in (0, 2):
            kept.append(torch.empty(run.seq_len << 19, dtype=torch.uint8, device="cuda"))
        run.phase("forward")

def use_scratch(run):
    cuda, scratch = ctypes.CDLL(None), ctypes.c_void_p()
    cuda.cudaMalloc(ctypes.byref(scratch), ctypes.c_size_t(400 << 20))
    deadline = time.monotonic() + 30
    while run._fall.peak < 1000 << 20 and time.monotonic() < deadline:  # until the runner has looked
        time.sleep(0.01)
    cuda.cudaFree(scratch)

def skip_input(run):
    unit = torch.jit.CompilationUnit("def grow(x):\n    return x.repeat(600)\n")
    try: unit.grow(torch.empty(1 << 20, dtype=torch.uint8, device="cuda"))
    except RuntimeError: pass
`

// dippingDesktop stands in for transformers, which takes longest to import. If there is a file named dip, the desktop
// of the next run frees 350 MiB before CUDA starts, and takes them back when the run has ended.
const dippingDesktop = `import os, pathlib

def dip():
    folder = pathlib.Path(os.environ["OOMFLEET_VIRTUAL_FOLDER"])
    if not (folder / "dip").exists():
        return
    (folder / "dip").unlink()
    def move(mib):
        (folder / "new").write_text(str(int((folder / "desktop").read_text()) + mib))
        os.replace(folder / "new", folder / "desktop")
    move(-350)
    leave = os._exit
    os._exit = lambda code: (move(350), leave(code))

os.register_at_fork(after_in_child=dip)
raise ImportError
`

// workstation is the real runner and torch on a virtual RTX 5090.
type workstation struct {
	*testing.T
	prober *child.Prober
	card   virtualgpu.Card
	folder string
}

func startWorkstation(t *testing.T) workstation {
	jobs := t.TempDir()
	w := workstation{T: t, folder: jobs}
	w.set("job.py", desktopJob)
	w.set("transformers.py", dippingDesktop)
	var err error
	w.card, err = virtualgpu.FindCard("RTX 5090")
	w.must(err)
	options := AgentOptions{WorkDir: t.TempDir(), Python: torchtest.CUDAPython(t), PythonPath: jobs, Virtual: w.card}
	options.NoSandbox = true // as on the real card that this one stands in for
	cfg, remove, err := proberConfig(t.Context(), &config.Fleet{}, options, slog.New(slog.DiscardHandler))
	w.must(err)
	t.Cleanup(remove)
	w.prober, err = child.New(cfg)
	w.must(err)
	t.Cleanup(func() { w.prober.Close() }) //nolint:errcheck // the test is over
	folders, _ := filepath.Glob(filepath.Join(options.WorkDir, "virtual-*"))
	w.folder = folders[0]
	return w
}

func (w workstation) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w workstation) set(file, text string) {
	w.must(os.WriteFile(filepath.Join(w.folder, file), []byte(text), 0o600))
}

// desktopChange is the MiB that a desktop holds before and from a step of the job.
type desktopChange struct{ from, to, step int }

// run returns a run's outcome, its reason, and the process's peak or 0. A quota of 0 makes it a recording.
func (w workstation) run(mib int, quota proto.Bytes, change desktopChange) (proto.Outcome, string, proto.Bytes) {
	w.set(virtualgpu.DesktopFile, fmt.Sprint(change.from))
	params := map[string]string{"step": fmt.Sprint(change.step), "desktop": fmt.Sprint(change.to)}
	task := proto.Task{ID: "t", Kind: proto.TaskRecord, Quota: quota, Attempt: 1, TimeoutSeconds: 120,
		Cell: proto.Cell{Workload: proto.Workload{Name: "job:hold", Params: params}, SeqLen: mib, Batch: 1,
			QuotaKind: proto.QuotaAllocator}}
	if quota > 0 {
		task.Kind = proto.TaskProbe
	}
	seen, err := w.prober.Run(w.Context(), task)
	w.must(err)
	result, why := outcome.Classify(outcome.Run{Task: task, Evidence: seen.Evidence, Room: seen.Room})
	if seen.Evidence.Meters.ProcessPeak == nil {
		return result, why, 0
	}
	return result, why, *seen.Evidence.Meters.ProcessPeak
}

// checkCaughtTorchScriptError is no test of its own, because each start of torch takes seconds.
func (w workstation) checkCaughtTorchScriptError() {
	task := proto.Task{ID: "t", Kind: proto.TaskProbe, Quota: 500 * proto.MiB, TimeoutSeconds: 120,
		Cell: proto.Cell{Workload: proto.Workload{Name: "job:skip_input"}, SeqLen: 1, Batch: 1,
			QuotaKind: proto.QuotaAllocator}}
	seen, err := w.prober.Run(w.Context(), task)
	if err != nil || seen.Evidence.Exception != proto.ExceptionCaughtOOM {
		w.Errorf("a job that caught TorchScript's error: %+v, %v", seen.Evidence, err)
	}
}

// checkScratchMemory needs a driver that tells no process's size.
func (w workstation) checkScratchMemory() {
	w.set(virtualgpu.DesktopFile, "0")
	task := proto.Task{ID: "t", Kind: proto.TaskRecord, TimeoutSeconds: 120,
		Cell: proto.Cell{Workload: proto.Workload{Name: "job:use_scratch"}, SeqLen: 1, Batch: 1,
			QuotaKind: proto.QuotaAllocator}}
	seen, err := w.prober.Run(w.Context(), task)
	w.must(err)
	outside, _ := seen.Evidence.Meters.OutsideAllocator()
	if outside != w.card.Context+400*proto.MiB {
		w.Errorf("a job that took and freed 400 MiB by itself held %s outside the allocator", outside)
	}
}

func TestRunsOnAWorkstation(t *testing.T) {
	const mib, tensors = proto.MiB, 1200
	w := startWorkstation(t)
	holds := w.card.Context + (tensors+70)*mib

	for _, change := range []desktopChange{{1200, 1232, 1}, {1232, 1200, 3}, {1200, 1700, 2}} {
		if got, why, peak := w.run(tensors, 0, change); got != proto.OutcomePass || peak != holds {
			t.Errorf("a recording beside %v: %s (%s), with %s instead of %s", change, got, why, peak, holds)
		}
		if got, why, _ := w.run(tensors, (tensors-2)*mib, change); got != proto.OutcomeOOMQuota {
			t.Errorf("a test run beside %v: %s (%s)", change, got, why)
		}
	}
	if _, why, _ := w.run(31200, 0, desktopChange{300, 300, 0}); !strings.Contains(why, "display that takes 300 MiB") {
		t.Errorf("a job that the display leaves no room: %s", why)
	}

	w.checkCaughtTorchScriptError()

	w.set(virtualgpu.WSLFile, "")
	steady := desktopChange{1500, 1500, 0}
	if got, why, peak := w.run(tensors, 0, steady); got != proto.OutcomePass || peak != holds {
		t.Errorf("under WSL2: %s (%s), with %s instead of %s", got, why, peak, holds)
	}
	if got, why, _ := w.run(31200, 0, steady); got.Verdict() == proto.VerdictPass {
		t.Errorf("a job that spilled: %s (%s)", got, why)
	}
	w.checkScratchMemory()
	w.set(virtualgpu.DesktopFile, "1500")
	w.set("dip", "")
	if baseline, err := w.prober.Baseline(t.Context()); err != nil || baseline.Context != w.card.Context {
		t.Errorf("the baseline under WSL2: %+v, %v", baseline, err)
	}
	w.set("dip", "")
	if got, why, peak := w.run(tensors, 0, desktopChange{1500, 1500, -1}); got != proto.OutcomePass || peak != holds {
		t.Errorf("beside a desktop that dips: %s (%s), with %s instead of %s", got, why, peak, holds)
	}
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		by := (32 << random.IntN(5)) * (2*random.IntN(2) - 1)
		change := desktopChange{1500, 1500 + by, random.IntN(4)}
		got, why, peak := w.run(tensors, 0, change)
		t.Logf("seed %d, %v: %s, %s", seed, change, got, peak)
		if got == proto.OutcomePass && peak < holds {
			t.Errorf("seed %d, %v: %s for a job that holds %s (%s)", seed, change, peak, holds, why)
		}
	}
}
