//go:build long

package recorder_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	agentchild "github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// Each case runs in a forked child, so that torch is imported only once. It prints its process id and its weights.
const jobsWithWeights = `
import copy, os, torch
from torch import nn

MIB = 1 << 20
def layer(): return nn.Linear(512, 512, bias=False)  # of 1 MiB
def batch(**how): return torch.ones(4, 512, device="cuda", **how)

def freed_before_the_end():
    model = nn.Sequential(layer(), layer(), layer()).cuda()
    model[1].weight = model[0].weight
    model.register_buffer("table", torch.ones(MIB // 4, device="cuda"))
    on_the_host = layer()
    model(batch()).sum().backward()
    assert not torch.nn.modules.module._global_forward_pre_hooks
    del model
    return 3 * MIB

def halved():
    layer().cuda().half()(batch(dtype=torch.half))
    return MIB // 2

def a_second_model_later():
    first = layer().cuda()
    unused = copy.deepcopy(first)
    first(batch())
    layer().cuda()(batch())
    return 3 * MIB

def compiled():
    model = layer().cuda()
    torch.compile(model, disable=True)
    assert not hasattr(torch.compile, "__wrapped__")
    assert not torch.nn.modules.module._global_forward_pre_hooks
    return MIB

def without_modules():
    global kept
    kept = nn.Parameter(torch.ones(MIB // 4, device="cuda"))
    return MIB

def without_weights():
    batch()
    return 0

for case in freed_before_the_end, halved, a_second_model_later, compiled, without_modules, without_weights:
    if os.fork() == 0:
        print(case.__name__, os.getpid(), case(), flush=True)
        os._exit(0)
    assert os.wait()[1] == 0
`

func TestWeightsAreMeasuredOnRealTorch(t *testing.T) {
	card, err := virtualgpu.FindCard("RTX 5090")
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := virtualgpu.Open(t.Context(), virtualgpu.Options{Card: card, NoValues: true, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	order := recorder.Order{Answers: t.TempDir(), NoSnapshot: true, Weights: true}
	if order.Hook, err = agentchild.InstallRecorder(filepath.Join(order.Answers, "hook")); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	job := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), "-c", jobsWithWeights)
	job.Env = order.Environ(gpu.Environ([]string{"OMP_NUM_THREADS=1", "PATH=" + os.Getenv("PATH")}))
	job.Stderr = &stderr
	output, err := job.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, stderr.String())
	}
	reports, err := agentchild.Reports(order.Answers)
	if err != nil {
		t.Fatal(err)
	}
	measured := map[int]int64{}
	for _, report := range reports {
		if weights := report.Devices[0].Weights; weights != nil {
			measured[report.PID] = *weights
		}
	}
	for line := range strings.Lines(string(output)) {
		var name string
		var pid int
		var want int64
		if _, err := fmt.Sscan(line, &name, &pid, &want); err != nil || measured[pid] != want {
			t.Errorf("%s: measured %d bytes, want %d (%v)", name, measured[pid], want, err)
		}
	}
}
