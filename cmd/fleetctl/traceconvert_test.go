package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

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
