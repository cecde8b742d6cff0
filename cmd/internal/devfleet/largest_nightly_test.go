//go:build nightly && long

package devfleet

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	largestLengths = "129..1128 step 1"
	largestBatches = "1..100 step 1"
	// mostStatusMemory is what matrix status may take for a sweep of any size.
	mostStatusMemory = 100_000_000
)

// TestTheLargestSweepIsCalm submits and cancels 100,000 cells while every processor is busy, and a scheduler asks each
// of three coordinators for a quota.
func TestTheLargestSweepIsCalm(t *testing.T) {
	w := start(t, Config{Coordinators: 3, Agents: 1, Heartbeat: time.Second}) // as fleetctl config init sets it
	w.finish(w.submitFile(writeSizes(t, "small", "[128]", "[1]")))
	w.gate.close()
	leaders := len(w.leadersSoFar())

	ctx, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	for range runtime.NumCPU() {
		others.Go(func() {
			for ctx.Err() == nil {
			}
		})
	}
	for server := range strings.SplitSeq(w.API(), ",") {
		others.Go(func() { w.pollQuota(ctx, server) })
	}

	for _, args := range [][]string{
		{"submit", writeSizes(t, "largest", largestLengths, largestBatches), "--origin", "simulated"},
		{"status", "largest"},
		{"cancel", "largest"},
		{"status", "largest"},
	} {
		began := time.Now()
		got, peakBytes := w.measureCommand(append([]string{"matrix"}, args...))
		t.Logf("matrix %s took %.1f s and %d MB", args[0], time.Since(began).Seconds(), peakBytes/1_000_000)
		if got.code != 0 {
			t.Fatalf("matrix %s: exit code %d\n%s", args[0], got.code, got.errors)
		}
		if args[0] == "status" && (peakBytes > mostStatusMemory || !strings.Contains(got.out, "100000 cells")) {
			t.Errorf("matrix status took %d bytes, and printed:\n%s", peakBytes, got.out)
		}
	}

	if elected := w.leadersSoFar(); len(elected) > leaders {
		t.Errorf("there were elections: %v", elected[leaders:])
	}
}

// measureCommand runs fleetctl, and returns its peak of resident memory. Python starts it, since Linux would count the
// peak of this process for a child of its own.
func (w *world) measureCommand(args []string) (got said, peakBytes int) {
	const script = `import resource, subprocess, sys
code = subprocess.call(sys.argv[1:])
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024)
sys.exit(code)`
	got = command(w.t, "python3", w.clientEnv(), append([]string{"-c", script, w.program}, args...)...)
	words := strings.Fields(got.out)
	peakBytes, err := strconv.Atoi(words[len(words)-1])
	if err != nil {
		w.t.Fatal(err)
	}
	return got, peakBytes
}

func writeSizes(t *testing.T, name, lengths, batches string) string {
	const form = `apiVersion: oomfleet/v1
name: %s
workload: {name: esmfold}
target: {gpu: NVIDIA H200}
axes: {seq_len: %s, batch: %s, driver: [%s]}
search: {checks: 0, certify: all}
limits: {max_cells: 100000}
`
	path := filepath.Join(t.TempDir(), name+".yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, form, name, lengths, batches, RecordedDriver), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// pollQuota asks one coordinator for the small sweep's cell until ctx ends, and fails the test at a refusal.
func (w *world) pollQuota(ctx context.Context, server string) {
	client := w.client(server)
	question := url.Values{"seq_len": {"128"}, "driver": {RecordedDriver}, "origin": {"simulated"}}

	// A follower may not yet have applied the end of the small sweep, so the first question is a consistent read.
	question.Set("consistent", "true")

	var slowest time.Duration
	answers := 0
	for ; ctx.Err() == nil; pause(ctx, 200*time.Millisecond) {
		began := time.Now()
		answer, err := client.Quota(ctx, question)
		if ctx.Err() != nil {
			break
		}
		if err != nil || !answer.Trusted {
			w.t.Errorf("%s gives no trusted answer, after %d: %v", server, answers, err)
			return
		}
		question.Del("consistent")
		answers++
		slowest = max(slowest, time.Since(began))
	}
	w.t.Logf("%s gave %d answers, the slowest in %.1f s", server, answers, slowest.Seconds())
}
