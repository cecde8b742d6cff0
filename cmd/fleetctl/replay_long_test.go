//go:build long

package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/recording"
)

// TestReplayAgreesWithEveryRealRun runs the command over the whole file of real
// runs. Allocator-capped and uncapped rows must agree in outcome, in both peaks
// where they passed, and in retries; device and process rows in outcome, or be
// undetermined. Rows that are left out are listed with their reason.
func TestReplayAgreesWithEveryRealRun(t *testing.T) {
	compared := map[string]int{}
	var skipped []string
	for i, r := range readRealRuns(t) {
		if reason := r.leftOut(); reason != "" {
			skipped = append(skipped, fmt.Sprintf("row %d (L%d B%d c%d %s %v): %s", i+1, r.SeqLen, r.Batch, r.ChunkSize, r.CapKind, r.Env, reason))
			continue
		}
		compared[r.CapKind]++
		stdout, stderr, code := fleetctl(t, r.args()...)
		if code != 0 {
			t.Fatalf("row %d: exit %d: %s", i+1, code, stderr)
		}
		var d recording.Outcome
		if err := json.Unmarshal([]byte(stdout), &d); err != nil {
			t.Fatalf("row %d: %v", i+1, err)
		}
		if d.SelfCheck != 0 {
			t.Errorf("row %d: %d mismatches", i+1, d.SelfCheck)
		}
		if r.CapKind == "device" || r.CapKind == "process" {
			if d.Outcome != r.Outcome && d.Outcome != "undetermined" {
				t.Errorf("row %d %+v: replay says %s", i+1, r, d.Outcome)
			}
			continue
		}
		if d.Outcome != r.Outcome || d.Retries != r.Retries || r.Outcome == "ok" && (d.PeakRes != r.Reserved || d.PeakAlloc != r.Allocated) {
			t.Errorf("row %d %+v: replay says %+v", i+1, r, d)
		}
	}
	slices.Sort(skipped)
	t.Logf("compared %v; left out %d rows:\n%s", compared, len(skipped), strings.Join(skipped, "\n"))
	if compared["allocator"] < 24 || compared["device"] != 6 || compared["process"] != 5 {
		t.Errorf("compared only %v", compared)
	}
}
