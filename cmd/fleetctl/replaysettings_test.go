package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// TestSettingsFollowTheRecordedTorch: the same events under the name of another
// version of torch get the answer for that version.
func TestSettingsFollowTheRecordedTorch(t *testing.T) {
	const newName, conf = " --env PYTORCH_ALLOC_CONF=expandable_segments:True", " --env PYTORCH_CUDA_ALLOC_CONF="
	for _, c := range []struct {
		trace, torch, args string
		code               int
		says               string
	}{
		{"L384_B1", "2.9.1", "boundary" + newName, exitcode.OK, "boundary 11014 MiB"},
		{"L384_B1", "2.9.1", "replay" + newName, exitcode.OK, "torch 2.9.1 ignores PYTORCH_ALLOC_CONF"},
		{"L384_B1", "2.11.0", "boundary" + newName, exitcode.OK, "boundary 10602 MiB"},
		{"L384_B1", "2.11.0", "boundary" + conf + "roundup_power2_divisions:[>:4,256:2]", exitcode.OK, "boundary 12572 MiB"},
		{"L384_B1", "2.11.0", "boundary" + conf + "pinned_free_catch_all:True", exitcode.OK, "needs torch 2.12"},
		{"L384_B1", "2.11.0", "boundary" + conf + "throw_on_cudamalloc_oom:True", exitcode.Usage, "does not start"},
		{"L512_B1_c64", "2.12.1", "boundary" + conf + "throw_on_cudamalloc_oom:True", exitcode.OK, "boundary 10662 MiB"},
	} {
		rec, err := trace.Open("../../agent/sim/traces/"+c.trace+".parquet", trace.MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		rec.Meta.Stack.Torch = c.torch
		path := filepath.Join(t.TempDir(), "run.parquet")
		if err := outfile.Trace.Write(path, rec.Encode); err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code := fleetctl(t, append(strings.Fields("trace "+c.args), path)...)
		if text := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(text, c.says) {
			t.Errorf("%s on torch %s: exit %d\n%s%s", c.args, c.torch, code, stdout, stderr)
		}
	}
}
