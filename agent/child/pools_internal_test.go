package child

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/allocator"
)

// TestPrivatePoolsReachTheAgent has the runner send a real snapshot with a CUDA graph,
// which passes its self-check only if the pools came along.
func TestPrivatePoolsReachTheAgent(t *testing.T) {
	python := exec.CommandContext(t.Context(), "python3", "-B", "-c", `import gzip, pickle, runner
runner.send_trace(None, "a", pickle.load(gzip.open("../../storage/trace/snapshot/testdata/graphed-128.pickle.gz")))`)
	python.Dir, python.Env = "../runner", append(python.Environ(), "OOMFLEET_EVENTS_FD=1")
	out, err := python.Output()
	if err != nil {
		t.Fatal(err)
	}
	var r run
	for events := runner.NewEvents(bytes.NewReader(out)); ; {
		e, err := events.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = r.takeTrace(e.(*runner.Trace))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if check, err := allocator.SelfCheck(r.seen.Events, allocator.Settings{}); err != nil || check.Mismatches > 0 || check.Allocs != 2263 {
		t.Errorf("%+v, %v", check, err)
	}
}
