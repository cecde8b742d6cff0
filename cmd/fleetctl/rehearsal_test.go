//go:build nightly

package main

import (
	"os/exec"
	"testing"
)

// make gpu-check reads fleetctl's screens, so a change of wording can break it where no
// GPU is there to notice.
func TestGPUCheckFollowsTheScreens(t *testing.T) {
	t.Chdir("../..")
	fleetctl := buildFleetctl(t) // before Go's cache moves with the user's
	t.Setenv("CUDA_VISIBLE_DEVICES", "")
	t.Setenv("OOMFLEET_SERVER", "none")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const script = "cmd/internal/check/gpucheck/rehearse.py"
	rehearsal := exec.CommandContext(t.Context(), "python3", "-B", script, fleetctl)
	if out, err := rehearsal.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
