package devfleet

import (
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// The matrix that most tests disturb. TestChaos takes the demo's, which has more kinds of cells.
const (
	shortMatrix = "testdata/short.yaml"
	shortCells  = 12
)

var calmShortSweep struct {
	once sync.Once
	said
}

// undisturbedShortReport sweeps the short matrix once for all tests. Each disturbed sweep must come to the same.
func undisturbedShortReport(t *testing.T) proto.Report {
	t.Helper()
	calmShortSweep.once.Do(func() {
		calmShortSweep.said = command(t, binary(t), nil, "dev", "--submit", shortMatrix, "--json")
	})
	if calmShortSweep.code != 0 || calmShortSweep.out == "" {
		t.Fatalf("fleetctl dev ended with %d:\n%s", calmShortSweep.code, calmShortSweep.errors)
	}
	return decode[sweepStatus](t, calmShortSweep.out).Report
}
