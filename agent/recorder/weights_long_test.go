//go:build long

package recorder_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	agentchild "github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

func TestWeightsAreMeasuredOnRealTorch(t *testing.T) {
	const jobs = "testdata/jobs/weights.py"
	source, err := os.ReadFile(jobs)
	if err != nil {
		t.Fatal(err)
	}
	order := recorder.Order{Answers: t.TempDir(), Weights: true}
	if order.Hook, err = agentchild.InstallRecorder(filepath.Join(order.Answers, "hook")); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	job := exec.CommandContext(t.Context(), torchtest.CUDAPython(t), jobs)
	job.Env = order.Environ(onVirtualGPU(t))
	job.Stderr = &stderr
	output, err := job.Output()
	if err != nil || strings.Count(string(output), "\n") != strings.Count(string(source), "\n@case\n") {
		t.Fatalf("%v: %s%s", err, output, stderr.String())
	}
	reports, err := agentchild.Reports(order.Answers)
	if err != nil {
		t.Fatal(err)
	}
	measured := map[int]int64{}
	for _, report := range reports {
		if report.Problem != "" {
			t.Fatalf("process %d: %s", report.PID, report.Problem)
		}
		if weights := report.Devices[0].Weights; weights != nil {
			measured[report.PID] = *weights
		}
	}
	for line := range strings.Lines(string(output)) {
		var name string
		var pid int
		var want int64
		if _, err := fmt.Sscan(line, &name, &pid, &want); err != nil {
			t.Errorf("%s%s", line, stderr.String())
		} else if measured[pid] != want {
			t.Errorf("%s: measured %d bytes, want %d", name, measured[pid], want)
		}
	}
}
