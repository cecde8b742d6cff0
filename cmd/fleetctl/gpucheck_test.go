//go:build long

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestGPUCheckReadsTheScreenOfMeasure(t *testing.T) {
	folder, err := filepath.Abs("../internal/check/gpucheck")
	if err != nil {
		t.Fatal(err)
	}
	for name, script := range map[string]string{"equal steps": steps, "varying steps": "import torch\nw = torch.hold(300)\nn = 2\n" + varyingBatches} {
		t.Run(name, func(t *testing.T) {
			_, _, screen := measureScript(t, script)
			read := exec.CommandContext(t.Context(), "python3", "-B", "-c", "import sys, jobs_measure; print(jobs_measure.read_screen(sys.stdin.read())[0])")
			read.Dir, read.Stdin = folder, strings.NewReader(screen)
			if out, err := read.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "fleetctl run --cap ") {
				t.Errorf("%v: %s\nfrom\n%s", err, out, screen)
			}
		})
	}
}
