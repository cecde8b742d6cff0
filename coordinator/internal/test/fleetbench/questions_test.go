//go:build long

package fleetbench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
)

// BenchmarkQuestions compares the slowest questions with the other build, and replays their
// caps on jobs that the answer has not seen: make bench-questions.
func BenchmarkQuestions(b *testing.B) {
	if *fleetctl == "" || *beside == "" {
		b.Fatal("name both programs: make bench-questions BESIDE=COMMIT")
	}
	model, err := workloads.Open(workloads.ESMFold, nil)
	if err != nil {
		b.Fatal(err)
	}
	model = model.WithEveryChunk().WithPadding()
	random := rand.New(rand.NewPCG(9, 9))
	replay := func(m *workloads.Model, chunk int, o allocator.SeriesOptions, inputs ...allocator.SeriesInput) {
		if r, err := m.Family().Series(1, chunk).ReplayInputs(inputs, o); err != nil || r.OOM {
			b.Errorf("%v in chunks of %d do not fit in %d MiB: %v", inputs, chunk, o.Limit>>20, err)
		}
	}

	screen := compareCommands(b, "quota recommend --server none --seq-len 40..2474 --chunk-size 4")
	for range 5 {
		inputs := []allocator.SeriesInput{{SeqLen: 40 + random.IntN(2434), Batch: 1}, {SeqLen: 40 + random.IntN(2434), Batch: 1}, {SeqLen: 2474, Batch: 1}}
		replay(model, 4, allocator.SeriesOptions{Limit: findNumber(b, screen, `\ncap +(\d+)`) << 20, KeepLast: true}, inputs...)
	}

	model = model.WithDefaultRecycles()
	screen = compareCommands(b, "quota max-batch --server none --gpu H100 --seq-len 128 --chunk-size 16")
	replay(model, 16, allocator.SeriesOptions{Limit: findNumber(b, screen, `\ncap +(\d+)`) << 20},
		allocator.SeriesInput{SeqLen: 128, Batch: int(findNumber(b, screen, `largest batch +(\d+)`))})

	screen = compareCommands(b, "quota max-batch --server none --gpu B200 --seq-len 16")
	full := int(findNumber(b, screen, `largest batch +(\d+)`))
	const loop = "quota recommend --server none --gpu B200 --seq-len 1..16 --empty-cache --batch "
	screen = compareCommands(b, fmt.Sprint(loop, full))
	for range 200 {
		replay(model, 0, allocator.SeriesOptions{Limit: findNumber(b, screen, `\ncap +(\d+)`) << 20, EmptyCache: true},
			allocator.SeriesInput{SeqLen: 16, Batch: full}, allocator.SeriesInput{SeqLen: 16, Batch: full - random.IntN(full/5)})
	}

	for seed := 1; seed <= 3; seed++ {
		fmt.Printf("1000 generated steps, seed %d: ", seed)
		compareCommands(b, "trace show", writeRaggedSnapshot(b, drawLengths(b, seed, 1000)), "--output", filepath.Join(b.TempDir(), "run.html"))
	}
}

// compareCommands prints what a command costs in both builds, and returns the screen of ours.
func compareCommands(b *testing.B, command string, files ...string) string {
	var screens [2][]byte
	var seconds [2]float64
	var peaks [2]int64
	for i, program := range []string{*fleetctl, *beside} {
		debug.FreeOSMemory() // a child's peak memory starts from its parent's
		err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
		cmd := exec.CommandContext(b.Context(), program, append(strings.Fields(command), files...)...)
		if err == nil {
			screens[i], err = cmd.Output()
		}
		if err != nil && cmd.ProcessState.ExitCode() != 3 { // 3: the screen shows an estimate
			b.Fatalf("%s: %v", cmd, err)
		}
		state := cmd.ProcessState
		seconds[i], peaks[i] = (state.UserTime() + state.SystemTime()).Seconds(), state.SysUsage().(*syscall.Rusage).Maxrss>>10
	}
	fmt.Printf("%s: %.2f processor-seconds beside %.2f (%.1f times cheaper), %d MiB beside %d\n",
		command, seconds[0], seconds[1], seconds[1]/seconds[0], peaks[0], peaks[1])
	return string(screens[0])
}

func findNumber(b *testing.B, screen, pattern string) int64 {
	match := regexp.MustCompile(pattern).FindStringSubmatch(screen)
	if match == nil {
		b.Fatalf("no %s in:\n%s", pattern, screen)
	}
	n, _ := strconv.ParseInt(match[1], 10, 64) // the pattern has only digits
	return n
}
