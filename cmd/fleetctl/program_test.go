package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
)

func traceFile(seqLen, chunk int) string {
	name := fmt.Sprintf("L%d_B1", seqLen)
	if chunk > 0 {
		name += fmt.Sprintf("_c%d", chunk)
	}
	return filepath.Join(traceDir, name+".parquet")
}

// document runs a command with --json and decodes its answer.
func document(t *testing.T, into any, args ...string) {
	t.Helper()
	stdout, stderr, code := fleetctl(t, append(args, "--json")...)
	if code != 0 {
		t.Fatalf("%v: exit %d: %s", args, code, stderr)
	}
	if err := json.Unmarshal([]byte(stdout), into); err != nil {
		t.Fatalf("%v: %v in %s", args, err, stdout)
	}
}

// TestWhatIfRefusesFirst: a wrong setting is refused before the trace is opened.
func TestWhatIfRefusesFirst(t *testing.T) {
	stdout, stderr, code := fleetctl(t, "trace", "what-if", "nowhere.parquet", "--setting", "max_split_size_mb:12")
	if code != exitcode.Usage || stdout != "" || !strings.Contains(stderr, "at least 20") {
		t.Errorf("exit %d, stdout %q, stderr %q", code, stdout, stderr)
	}
}

// TestWhatIfOrdersSettingsAndWarns: best first, and the article's pair of
// settings comes with its warning.
func TestWhatIfOrdersSettingsAndWarns(t *testing.T) {
	var d struct{ Settings []recording.Comparison }
	document(t, &d, "trace", "what-if", traceFile(384, 0))
	if len(d.Settings) != len(recording.Settings()) || d.Settings[0].Setting != "expandable_segments:True" || d.Settings[0].Boundary.Boundary.Boundary != 10602<<20 {
		t.Fatalf("got %+v", d.Settings)
	}
	for i, r := range d.Settings {
		isLast := i == len(d.Settings)-1
		if i > 0 && !isLast && r.Boundary.Boundary.Boundary < d.Settings[i-1].Boundary.Boundary.Boundary {
			t.Errorf("row %d is out of order", i)
		}
		if mapped := r.MappedUpTo > 0; mapped != strings.Contains(r.Warning, "searched up to") || mapped && r.Boundary.Boundary.Boundary > proto.Bytes(r.MappedUpTo) {
			t.Errorf("%s: mapped up to %d, %q", r.Setting, r.MappedUpTo, r.Warning)
		}
		if both := r.Setting == "expandable_segments:True,max_split_size_mb:128"; both != isLast || both != strings.Contains(r.Warning, "not recommended") {
			t.Errorf("%s: warning %q", r.Setting, r.Warning)
		}
	}
}
