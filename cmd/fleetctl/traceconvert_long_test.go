//go:build long

package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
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
				const names = `card_bytes|reserve_bytes|fits|fits_why|uncapped_\w+`
				fields := regexp.MustCompile(`,\n  "(` + names + `)": (".*"|\d+)`)
				want = fields.ReplaceAllString(want, "")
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
