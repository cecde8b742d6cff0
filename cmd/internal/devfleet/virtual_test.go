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

// smallRTX5090 has three cells of the example rtx5090: one with its allocator settings,
// one near the card's limit and one beyond it.
const smallRTX5090 = `apiVersion: oomfleet/v1
name: rtx5090-small
workload: {name: esmfold}
target: {gpu: NVIDIA GeForce RTX 5090}
axes: {seq_len: [850, 880], batch: 1, driver: installed}
include:
  - seq_len: 256
    env: {PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True,max_split_size_mb:128", CUBLAS_WORKSPACE_CONFIG: ":4096:8"}
`

func TestSweepOnAVirtualRTX5090(t *testing.T) {
	const tooLong = 880
	file := filepath.Join(t.TempDir(), "matrix.yaml")
	if err := os.WriteFile(file, []byte(smallRTX5090), 0o600); err != nil {
		t.Fatal(err)
	}
	s := command(t, binary(t), nil, "dev", "--agent", "virtual", "--gpu", "RTX 5090", "--python", torchtest.CUDAPython(t), "--submit", file, "--json")
	if s.code != 3 {
		t.Fatalf("exit code %d, want 3 for the cell that does not fit:\n%s", s.code, s.errors)
	}
	report, probes := decode[proto.Report](t, s.out), 0
	for _, c := range report.Cells {
		probes += c.Probes
		if c.Origin != proto.OriginSimulated || !strings.HasSuffix(c.Driver, "virtual") || c.GPUSeconds != 0 || c.ForwardSeconds != 0 {
			t.Errorf("length %d is not marked as virtual, or has a time: %+v", c.SeqLen, c)
		}
		if refused := strings.Contains(c.Reason, "needs more memory than the card has"); refused != (c.SeqLen == tooLong) {
			t.Errorf("length %d is %s: %s", c.SeqLen, c.State, c.Reason)
		}
	}
	if c := report.Counts; c.Total != 3 || c.Certified != 2 || float64(probes) > 2.5*float64(c.Certified) {
		t.Errorf("%+v after %d test runs", c, probes)
	}
}
