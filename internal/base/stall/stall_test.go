package stall

import (
	"bufio"
	"os"
	"os/exec"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchWaitsWhileThereIsProgress(t *testing.T) {
	const patience = 3 * time.Minute
	for name, c := range map[string]struct {
		// used is the processor time after some time has passed.
		used func(passed time.Duration) time.Duration
		want time.Duration
	}{
		"stuck": {func(time.Duration) time.Duration { return 0 }, patience},
		"idle":  {func(passed time.Duration) time.Duration { return passed / 1000 }, patience},
		"slow, then stuck": {
			func(passed time.Duration) time.Duration { return min(passed, 3*patience) / 20 }, 4 * patience,
		},
		"spinning": {func(passed time.Duration) time.Duration { return passed }, MostPeriods * patience},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			stalled, stop := watch(func() time.Duration { return c.used(time.Since(began)) }, patience)
			defer stop()
			if got := (<-stalled).Sub(began); got != c.want {
				t.Errorf("%s: gave up after %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestATreeCountsTheWorkOfDescendants(t *testing.T) {
	const work = "import sys, time\nwhile time.process_time() < 0.1: pass\nprint(flush=True)\nsys.stdin.read()"
	shell := exec.CommandContext(t.Context(), "sh", "-c", `python3 -c "$0"; true`, work)
	input, _ := shell.StdinPipe()
	output, _ := shell.StdoutPipe()
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	defer shell.Wait()  //nolint:errcheck // the test is over
	defer input.Close() //nolint:errcheck // as above
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	got := ReadTree(shell.Process.Pid)
	if got.ProcessorTime < 50*time.Millisecond || len(got.Programs) != 1 {
		t.Errorf("got %+v, want about 100ms and Python alone", got)
	}
	if all := ReadTree(os.Getpid()).Programs; !slices.Contains(all, "sh") || len(all) != 2 {
		t.Errorf("got the descendants %q, want the shell and Python", all)
	}
}
