package child

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// TestPoolsReachTheTrace, from the Python runner: one pool is known by its segment, one
// that is gone by its events.
func TestPoolsReachTheTrace(t *testing.T) {
	dir := t.TempDir()
	if _, err := PythonCommand("python3", dir); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("python3", "-c", `import runner
runner.EVENTS_FD, runner.ROWS_PER_EVENT = 1, 4
rows = [{"action": action, "addr": addr, "size": 512, **more}
        for addr, more in ((512, {}), (1024, {}), (2048, {"pool_id": (0, 7)})) for action in ("segment_alloc", "annotate", "alloc")]
runner.send_trace(None, "a", {"device_traces": [rows], "segments": [
    {"device": 0, "address": addr, "total_size": 512, "segment_pool_id": pool} for addr, pool in ((512, (0, 0)), (1024, (3, 0)))]})`)
	cmd.Dir = dir
	wire, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, wire)
	}
	var r run
	for line := range bytes.Lines(wire) {
		e, err := runner.ParseEvent(bytes.TrimSuffix(line, []byte("\n")))
		if err == nil {
			_, err = r.take(e)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var got []allocator.PoolID
	for _, e := range r.seen.Events {
		got = append(got, e.Pool)
	}
	if graph, own := allocator.PoolOf(3, 0), allocator.PoolOf(0, 7); !slices.Equal(got, []allocator.PoolID{0, 0, graph, graph, own, own}) {
		t.Errorf("pools %v", got)
	}
	if _, err := r.take(&runner.Pools{Rows: []runner.PoolRange{{Start: 5, Length: 1<<64 - 1}}}); err == nil {
		t.Error("rows behind the trace's end were taken")
	}
}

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
			_, err = r.take(e)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if check, err := allocator.SelfCheck(r.seen.Events, allocator.Settings{}); err != nil || check.Mismatches > 0 || check.Allocs != 2263 {
		t.Errorf("%+v, %v", check, err)
	}
}
