package measure

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/proto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestRealFiles reads what the recorder wrote on an H200. Both jobs keep all their
// segments, so the boundary is the peak that PyTorch counted.
func TestRealFiles(t *testing.T) {
	for folder, want := range map[string]struct{ boundary, reserve proto.Bytes }{"testdata/raw-mixed": {118, 812}, "testdata/raw-pool": {14434, 15272}} {
		reports, err := child.Reports(folder)
		if err != nil {
			t.Fatal(err)
		}
		m := &Measurement{source: source{job: Job{Command: []string{"python3"}}}}
		if err := m.analyze(t.Context(), run{folder: folder, reports: reports}); err != nil {
			t.Fatal(err)
		}
		n := m.Needs[0]
		hasBoundary := m.Outcome == Passed && n.Result.Exact() && n.Result.Least() == want.boundary*proto.MiB
		if !hasBoundary || n.Reserve != want.reserve*proto.MiB || n.Quota.Driver != "580.178.04" {
			t.Errorf("%s: %s, boundary %v, %+v", folder, m.Outcome, n.Result.Least(), n.Quota)
		}
	}
}
