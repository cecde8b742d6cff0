//go:build long

package fleetbench

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// BenchmarkTrace compares trace what-if and trace boundary with those of the other
// build, on jobs whose batches vary in length: make bench-trace.
func BenchmarkTrace(b *testing.B) {
	if *fleetctl == "" || *beside == "" {
		b.Fatal("name both programs: make bench-trace BESIDE=COMMIT")
	}
	const shuffled = "testdata/shuffled-s3.parquet"
	compareTraceRuns(b, "what-if, 40 shuffled steps", runTrace(b, *fleetctl, "what-if", shuffled), runTrace(b, *beside, "what-if", shuffled))

	// The order of the steps decides how many quotas take a replay of their own:
	// 288 with seed 1, 22 with seed 2 and 89 with seed 3.
	var short []traceRun
	for seed := 1; seed <= 3; seed++ {
		ragged := writeRaggedSnapshot(b, drawLengths(b, seed, 1000))
		short = append(short, runTrace(b, *fleetctl, "boundary", ragged))
		compareTraceRuns(b, fmt.Sprint("boundary, 1000 generated steps, seed ", seed), short[seed-1], runTrace(b, *beside, "boundary", ragged))
	}

	long := runTrace(b, *fleetctl, "boundary", writeRaggedSnapshot(b, drawLengths(b, 1, 10_000)))
	fmt.Printf("boundary, 10000 generated steps, seed 1: %.2f processor-seconds (%.1f times 1000 steps), %d MiB\n",
		long.cpuSeconds, long.cpuSeconds/short[0].cpuSeconds, long.peakMiB)
}

type traceRun struct {
	cpuSeconds float64
	peakMiB    int64
	answer     string
}

func compareTraceRuns(b *testing.B, name string, ours, other traceRun) {
	if ours.answer != other.answer {
		b.Errorf("%s: %s, but the other build says %s", name, ours.answer, other.answer)
	}
	fmt.Printf("%s: %.2f processor-seconds beside %.2f (%.1f times cheaper), %d MiB beside %d; %s\n",
		name, ours.cpuSeconds, other.cpuSeconds, other.cpuSeconds/ours.cpuSeconds, ours.peakMiB, other.peakMiB, ours.answer)
}

func runTrace(b *testing.B, program, command, file string) traceRun {
	// A child's peak memory starts from its parent's, so reset ours.
	debug.FreeOSMemory()
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		b.Fatal(err)
	}
	cmd := exec.CommandContext(b.Context(), program, "trace", command, file, "--json")
	out, err := cmd.Output()
	type row struct {
		Setting  string
		Boundary int64 `json:"boundary_bytes"`
	}
	var document struct {
		row
		Settings []row
	}
	if err := errors.Join(err, json.Unmarshal(out, &document)); err != nil {
		b.Fatalf("%s: %v", cmd, err)
	}
	answer := fmt.Sprintf("boundary %d MiB", document.Boundary>>20)
	if rows := document.Settings; command == "what-if" {
		byDefault := rows[slices.IndexFunc(rows, func(r row) bool { return r.Setting == "" })]
		answer = fmt.Sprintf("boundary %d MiB, best %s with %d MiB", byDefault.Boundary>>20, rows[0].Setting, rows[0].Boundary>>20)
	}
	state := cmd.ProcessState
	return traceRun{(state.UserTime() + state.SystemTime()).Seconds(), state.SysUsage().(*syscall.Rusage).Maxrss >> 10, answer}
}

// drawLengths uses Python's generator, so that a PyTorch script with the same seed has the same batches.
func drawLengths(b *testing.B, seed, steps int) (lengths []int64) {
	script := fmt.Sprintf("import random; random.seed(%d); print([random.randint(64, 1024) for _ in range(%d)])", seed, steps)
	out, err := exec.CommandContext(b.Context(), "python3", "-c", script).Output()
	if err := errors.Join(err, json.Unmarshal(out, &lengths)); err != nil {
		b.Fatal(err)
	}
	return lengths
}

// raggedRequests returns the allocations and frees of an invented training run with
// dynamic padding. Addresses only tell the tensors apart.
func raggedRequests(lengths []int64) (events []allocator.Event) {
	add := func(tensor int, size int64, actions ...allocator.Action) {
		for _, action := range actions {
			events = append(events, allocator.Event{Action: action, Addr: uint64(tensor), Size: size})
		}
	}
	const weights, gradient = 1000, 999
	for w := range 200 {
		add(weights+w, 16<<20, allocator.Alloc)
	}
	for _, length := range lengths {
		widths := slices.Repeat([]int64{4, 2048, 6144, 32 * length, 2048, 8192}, 20)
		for i, width := range widths {
			add(i, 8*length*width, allocator.Alloc)
		}
		for i, width := range slices.Backward(widths) {
			add(gradient, 8*length*width, allocator.Alloc)
			add(i, 8*length*width, allocator.FreeRequested, allocator.FreeCompleted)
			add(gradient, 8*length*width, allocator.FreeRequested, allocator.FreeCompleted)
		}
	}
	return events
}

func writeRaggedSnapshot(b *testing.B, lengths []int64) string {
	program, err := allocator.Compile(raggedRequests(lengths))
	if err != nil {
		b.Fatal(err)
	}
	var recording trace.Recording
	program.Replay(allocator.Settings{}, allocator.ReplayOptions{Layout: allocator.LayoutAscending,
		Observe: func(e allocator.Event) { recording.Events = append(recording.Events, e) }})
	s, errSnapshot := recording.Snapshot()
	file, err := os.Create(filepath.Join(b.TempDir(), "ragged.pickle"))
	if err := errors.Join(errSnapshot, err); err != nil {
		b.Fatal(err)
	}
	if err := errors.Join(snapshot.Write(file, s), file.Close()); err != nil {
		b.Fatal(err)
	}
	return file.Name()
}
