//go:build long

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
)

// TestCommandsAndPageAgree compares boundary, exactness and best setting on every real snapshot.
func TestCommandsAndPageAgree(t *testing.T) {
	files, _ := filepath.Glob(snapshots + "*.pickle.gz")
	if len(files) < 8 {
		t.Fatalf("only %d snapshots", len(files))
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var answer struct {
				Boundary proto.Bytes `json:"boundary_bytes"`
				AtLeast  proto.Bytes `json:"at_least_bytes"`
			}
			stdout, stderr, _ := fleetctl(t, "trace", "boundary", file, "--json")
			if err := json.Unmarshal([]byte(stdout), &answer); err != nil {
				t.Fatal(err, stderr)
			}
			exact, least := answer.Boundary > 0, cmp.Or(answer.Boundary, answer.AtLeast)
			path := filepath.Join(t.TempDir(), "run.html")
			_, stderr, _ = fleetctl(t, "trace", "show", file, "-o", path)
			html, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err, stderr)
			}
			page, label := string(html), map[bool]string{true: "Boundary", false: "At least"}
			if !strings.Contains(page, fmt.Sprintf("<dt>%s</dt><dd>%s</dd>", label[exact], least)) || !exact && strings.Contains(page, "<dt>Boundary") {
				t.Errorf("the page does not say %q %s alone", label[exact], least)
			}
			var compared struct{ Settings []recording.Comparison }
			stdout, stderr, _ = fleetctl(t, "trace", "what-if", file, "--json")
			if err := json.Unmarshal([]byte(stdout), &compared); err != nil {
				t.Fatal(err, stderr)
			}
			best, advised := compared.Settings[0], ""
			if own := best.Boundary.Boundary.Boundary + proto.Bytes(best.Saves); (best.Bound == "") != exact || own != least && best.Bound != recording.Estimate {
				t.Errorf("what-if starts from %s %q, boundary says %s", own, best.Bound, least)
			}
			if m := regexp.MustCompile(`Set <code>PYTORCH_CUDA_ALLOC_CONF=([^<]*)`).FindStringSubmatch(page); m != nil {
				advised = m[1]
			}
			if best.Saves <= 0 {
				best.Setting = ""
			}
			if advised != best.Setting {
				t.Errorf("the page advises %q, what-if %q", advised, best.Setting)
			}
		})
	}
}
