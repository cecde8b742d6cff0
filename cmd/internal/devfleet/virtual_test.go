//go:build long

package devfleet

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// sweepOnVirtualRTX5090 sweeps ESMFold with the given axes, and checks what holds for every such sweep.
// Only the cell at the length tooLong may fail.
func sweepOnVirtualRTX5090(t *testing.T, axes string, tooLong int) (report proto.Report, exitCode int) {
	t.Helper()
	const head = `apiVersion: oomfleet/v1
name: rtx5090-small
workload: {name: esmfold}
target: {gpu: NVIDIA GeForce RTX 5090}
`
	file := filepath.Join(t.TempDir(), "matrix.yaml")
	if err := os.WriteFile(file, []byte(head+axes), 0o600); err != nil {
		t.Fatal(err)
	}
	s := command(t, binary(t), nil, "dev", "--agent", "virtual", "--gpu", "RTX 5090",
		"--python", torchtest.CUDAPython(t), "--submit", file, "--json")
	t.Log(s.errors)
	report = decode[sweepStatus](t, s.out).Report
	probes := 0
	for _, c := range report.Cells {
		probes += c.Probes
		isMarked := c.Origin == proto.OriginSimulated && strings.HasSuffix(c.Driver, "virtual")
		hasTime := c.GPUSeconds != 0 || c.ForwardSeconds != 0
		if !isMarked || hasTime {
			t.Errorf("length %d is not marked as virtual, or has a time: %+v", c.SeqLen, c)
		}
		isRefused := strings.Contains(c.Reason, "needs more memory than the card has")
		if isRefused != (c.SeqLen == tooLong) {
			t.Errorf("length %d is %s: %s", c.SeqLen, c.State, c.Reason)
		}
	}
	if float64(probes) > 2.5*float64(report.Counts.Certified) {
		t.Errorf("%+v after %d test runs", report.Counts, probes)
	}
	return report, s.code
}

// The cell has the allocator settings of the example rtx5090.
func TestSweepOnAVirtualRTX5090(t *testing.T) {
	const axes = `axes:
  seq_len: 256
  driver: installed
  env:
    - PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True,max_split_size_mb:128"
      CUBLAS_WORKSPACE_CONFIG: ":4096:8"
`
	report, code := sweepOnVirtualRTX5090(t, axes, 0)
	if code != 0 || report.Counts.Total != 1 || report.Counts.Certified != 1 {
		t.Errorf("exit code %d with %+v, want one certified cell", code, report.Counts)
	}
}

func TestTwoAgentsShareTheirComparisonsOfForks(t *testing.T) {
	folder := t.TempDir()
	for name, text := range map[string]string{
		"job.py": "import sys, torch\nheld = torch.ones(int(sys.argv[1]) << 20, dtype=torch.uint8, device='cuda')\n",
		"matrix.yaml": `{apiVersion: oomfleet/v1, name: job, workload: {command: job}, ` +
			`axes: {seq_len: [100, 200, 300, 400]}, search: {checks: 0}}`,
	} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	data := t.TempDir()
	s := command(t, binary(t), nil, "dev", "--agent", "virtual", "--gpu", "RTX 5090", "--agents", "2",
		"--python", torchtest.CUDAPython(t), "--command", "job=python "+folder+"/job.py {seq_len}",
		"--submit", folder+"/matrix.yaml", "--data-dir", data, "--json")
	report := decode[sweepStatus](t, s.out).Report
	if s.code != 0 || report.Counts.Certified != 4 || report.FreshBecause != "" {
		t.Fatalf("exit code %d with %+v, fresh because %q\n%s", s.code, report.Counts, report.FreshBecause, s.errors)
	}
	// On a busy machine, the agent that is done first may give up waiting for the other.
	var logs string
	for _, name := range []string{"agent-0.log", "agent-1.log"} {
		text, err := os.ReadFile(filepath.Join(data, "logs", name))
		if err != nil {
			t.Fatal(err)
		}
		logs += string(text)
	}
	if !strings.Contains(logs, "adopted=true") {
		t.Errorf("no agent has adopted the other's comparison:\n%s", logs)
	}
}
