package runner

import (
	"os/exec"
	"testing"
)

func TestAJobGoesOnIfItsAllocatorTakesNoObserver(t *testing.T) {
	const job = `
from oomfleet_errors import WrappedErrorWatch
from types import SimpleNamespace
def refuse(observer):
    raise RuntimeError("cudaMallocAsync does not yet support attachOutOfMemoryObserver")
WrappedErrorWatch(SimpleNamespace(_C=SimpleNamespace(_cuda_attach_out_of_memory_observer=refuse)), print)
`
	python := exec.CommandContext(t.Context(), "python3", "-c", Inline(job))
	if said, err := python.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, said)
	}
}
