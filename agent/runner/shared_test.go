package runner

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestReportToAgent: only a reading around which the allocator stood still is reported.
func TestReportToAgent(t *testing.T) {
	const script = `import os, threading, oomfleet_gpu
class cuda:
    reserved = 0
    is_initialized = lambda: True
    memory_stats = lambda _: {"reserved_bytes.all.current": cuda.reserved}
steps, seen, done = [(600, 0), (900, 400), (1050, 400)], [], threading.Event()
def read_used():
    path = oomfleet_gpu.SHARED_GPU_REPORT
    seen.append(open(path).read() if os.path.exists(path) else "-")
    if not steps:
        return done.set()
    used, cuda.reserved = steps.pop(0)
    return used
oomfleet_gpu.report_to_agent(cuda, read_used)
done.wait(60)
print(*seen[:4], end="")
`
	python := exec.CommandContext(t.Context(), "python3", "-B", "-c", script)
	python.Env = append(os.Environ(), SharedOption+filepath.Join(t.TempDir(), "report"))
	if out, err := python.CombinedOutput(); err != nil || string(out) != "- - - 650" {
		t.Errorf("%q, %v", out, err)
	}
}
