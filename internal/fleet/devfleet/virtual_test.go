//go:build long

package devfleet

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// TestSweepOnAVirtualRTX5090 runs the example with its shortest length alone: each set of
// variables, and the cells near the card's limit and beyond it.
func TestSweepOnAVirtualRTX5090(t *testing.T) {
	const tooLong = 880
	s := command(t, binary(t), nil, "dev", "--agent", "virtual", "--gpu", "RTX 5090", "--python", torchtest.CUDAPython(t), "--json",
		"--submit", "../../../deploy/examples/rtx5090.yaml", "--set", "axes.seq_len=256", "--set", "axes.batch=1")
	if s.code != 3 {
		t.Fatalf("exit code %d, want 3 for the cell that does not fit:\n%s", s.code, s.errors)
	}
	report, probes := decode[proto.Report](t, s.out), 0
	for _, c := range report.Cells {
		probes += c.Probes
		if c.Origin != proto.OriginSimulated || !strings.HasSuffix(c.Driver, "virtual") || c.GPUSeconds != 0 || c.ForwardSeconds != 0 {
			t.Errorf("length %d is not marked as virtual, or has a time: %+v", c.SeqLen, c)
		}
		if c.SeqLen == tooLong != strings.Contains(c.Reason, "needs more memory than the card has") {
			t.Errorf("length %d is %s: %s", c.SeqLen, c.State, c.Reason)
		}
	}
	if c := report.Counts; c.Total != 5 || c.Certified != 4 || float64(probes) > 2.5*float64(c.Certified) {
		t.Errorf("%+v after %d test runs", c, probes)
	}
}
