package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
)

// TestConvertKeepsAnswers: recordings of the fleet, written as snapshots and read
// again, say the same; so do snapshots that were written as traces.
func TestConvertKeepsAnswers(t *testing.T) {
	dir := t.TempDir()
	for i, from := range []string{
		traceFile(128, 0), traceFile(512, 64), "../../storage/trace/testdata/llama_L512_B2.parquet",
		snapshots + "gnn-100.pickle.gz", snapshots + "gpt2-256-late.pickle.gz", snapshots + "gpt2-256-oom3000.pickle.gz", snapshots + "gnn-100-expandable.pickle.gz",
	} {
		want, stderr, code := fleetctl(t, "trace", "boundary", from, "--json")
		if code != exitcode.OK {
			t.Fatal(stderr)
		}
		for _, form := range []string{".pickle", ".parquet"} {
			to := filepath.Join(dir, string(rune('a'+i))+form)
			if stdout, stderr, code := fleetctl(t, "trace", "convert", from, "-o", to); code != exitcode.OK || !strings.Contains(stdout, " events") {
				t.Fatalf("%s: exit %d, %s", from, code, stderr)
			}
			want := want
			if form == ".pickle" { // a snapshot does not say which card it is from, or what the process held outside the allocator
				want = regexp.MustCompile(`,\n  "(card_bytes|fits|fits_why|uncapped_\w+)": (".*"|\d+)`).ReplaceAllString(want, "")
			}
			if got, stderr, _ := fleetctl(t, "trace", "boundary", to, "--json"); got != want {
				t.Errorf("%s as %s says\n%s%s\nand not\n%s", from, form, got, stderr, want)
			}
		}
	}
	for _, to := range []string{"", "run", "run.json"} {
		if _, stderr, code := fleetctl(t, "trace", "convert", traceFile(128, 0), "-o", to); code != exitcode.Usage || !strings.Contains(stderr, ".parquet, .pickle or .pprof") {
			t.Errorf("%q: exit %d, %s", to, code, stderr)
		}
	}
	if left, err := filepath.Glob(filepath.Join(dir, ".trace-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestProgramFromSnapshots: snapshots make the program that traces make, once they
// are told their lengths.
func TestProgramFromSnapshots(t *testing.T) {
	dir := t.TempDir()
	build := []string{"program", "build", "-o", filepath.Join(dir, "p.program")}
	for _, l := range []int{128, 192, 256, 320} {
		to := filepath.Join(dir, filepath.Base(traceFile(l, 0))+".pickle")
		if _, stderr, code := fleetctl(t, "trace", "convert", traceFile(l, 0), "-o", to); code != exitcode.OK {
			t.Fatal(stderr)
		}
		build = append(build, to)
	}
	for lengths, says := range map[string]string{
		"": "does not say its length", "--seq-len=128,192": "there are 4 recordings", "--seq-len=128,192,256,0": "at least 1", "--seq-len=128,192,256,320": "",
	} {
		args := build
		if lengths != "" {
			args = append(build[:len(build):len(build)], lengths)
		}
		if _, stderr, code := fleetctl(t, args...); (code == exitcode.OK) != (says == "") || !strings.Contains(stderr, says) {
			t.Errorf("%s: exit %d, %s", lengths, code, stderr)
		}
	}
	stdout, stderr, code := fleetctl(t, "program", "predict", build[3], "--seq-len", "384")
	if code != exitcode.OK || !strings.Contains(stdout, "11014 MiB") {
		t.Errorf("exit %d, %s%s", code, stdout, stderr)
	}
	for name, says := range map[string]string{"gpt2-256-late": "not of a whole run", "gpt2-256-oom3000": "ends in an out-of-memory"} {
		if _, stderr, code := fleetctl(t, "program", "build", snapshots+name+".pickle.gz", "--seq-len", "256", "-o", os.DevNull); code != exitcode.Usage || !strings.Contains(stderr, says) {
			t.Errorf("%s: exit %d, %s", name, code, stderr)
		}
	}
}
