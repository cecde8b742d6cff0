package runner

import (
	"strings"
	"testing"
)

// numbers is a stand-in for torch whose tensors are lists.
const numbers = `import math
from types import SimpleNamespace as Namespace
class Tensor(list):
    shape = property(len)
    def same(self, *_): return self
    detach = cpu = flatten = double = clone = same
    def to(self, *_, **__): return Tensor(self)
    def split(self, _): return [self]
    def is_floating_point(self): return True
    def __sub__(self, other): return Tensor(a - b for a, b in zip(self, other))
    def abs(self): return Tensor(map(abs, self))
    def sum(self): return sum(self)
def nothing(*_, **__): pass
zeros = nothing
def isfinite(t): return Namespace(all=lambda: all(map(math.isfinite, t)))
stats, fractions = {"allocated_bytes.all.peak": 7}, []
cuda = Namespace(is_available=lambda: True, is_initialized=lambda: True, init=nothing, synchronize=nothing, empty_cache=nothing,
                 memory_stats=lambda: stats, get_allocator_backend=lambda: "native", memory=Namespace(_snapshot=dict),
                 get_device_properties=lambda _: Namespace(total_memory=1024), set_per_process_memory_fraction=lambda f, _: fractions.append(f))
`

// TestReference: finite output that its reference contradicts is no pass, and the
// reference is neither limited nor measured.
func TestReference(t *testing.T) {
	files := map[string]string{"torch.py": numbers, "mine.py": `import sys, torch
from torch import Tensor
def fold(run):
    output = Tensor([1.0, 3.0])
    def reference():
        assert torch.fractions == [0.5, 1.0]
        torch.stats["allocated_bytes.all.peak"] = 99
        if sys.argv[1] == "oom": raise RuntimeError("CUDA out of memory.")
        output[:] = map(float, sys.argv[1].split())  # in the same place, as a CUDA graph does
        return {"z": output}
    run.reference = reference
    return {"other": Tensor([5.0]), "z": output}
`, "ask.py": `import os, runner
runner.EVENTS_FD = 1
if os.fork() == 0:
    runner.child({"id": "a", "workload": {"name": "mine:fold"}, "seq_len": 1, "batch": 1, "quota_kind": "allocator", "quota_bytes": 512}, None)
os.wait()
`}
	for reference, want := range map[string]string{
		"1 3.01": "done: agrees", "oom": "done: was not compared", "1 nan": "done: was not compared",
		"3 1": "WrongOutput: the output differs from its reference run's by 1,", "0 0": "WrongOutput", "1": "WrongOutput", "x": "ValueError",
	} {
		lines := strings.Split(python(t, files, reference), "\n")
		last, err := ParseEvent([]byte(lines[len(lines)-1]))
		var got string
		switch e := last.(type) {
		case *Done:
			if got = "done: " + e.Compared; *e.Meters.PeakAllocated != 7 {
				t.Errorf("%s: the reference is in the meters", reference)
			}
		case *Failed:
			got = e.Exception + ": " + e.Message
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, %v; want %s", reference, got, err, want)
		}
	}
}

// TestNeighbourIsNotInTheProcessPeak: one in another container takes 4 GiB, and the
// driver lists the run alone.
func TestNeighbourIsNotInTheProcessPeak(t *testing.T) {
	got := python(t, map[string]string{"torch.py": numbers, "ask.py": `import runner, torch
for grown, own in (608, 600), (608 + 4096, 600), (608 - 500, 600), (608, None):
    card = torch.Namespace(used=lambda: (1000 + grown) << 20, own=lambda: own and own << 20)
    run = runner.Run({"id": "a", "workload": {}, "seq_len": 1, "batch": 1}, torch, card, 1000 << 20)
    print(run.read_meters()["process_peak_bytes"] >> 20, end=" ")
`})
	if want := "608 600 600 608"; got != want {
		t.Errorf("%s MiB, want %s", got, want)
	}
}
