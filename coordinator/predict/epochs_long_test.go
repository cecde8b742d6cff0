//go:build long

package predict

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/epochstest"
	"github.com/oomfleet/oomfleet/proto"
)

func epochSettings() allocator.Settings { return allocator.Settings{Ties: allocator.TiesBySegmentAge} }

// runScript returns a run under a cap, as the allocator places it.
func runScript(t *testing.T, script epochstest.Script, seqLen, batch int, limit int64) (trial sim.Trial) {
	t.Helper()
	program, err := allocator.Compile(script.Events(seqLen, batch))
	if err != nil {
		t.Fatal(err)
	}
	observe := func(e allocator.Event) { trial.Events = append(trial.Events, e) }
	r := program.Replay(epochSettings(), allocator.ReplayOptions{Limit: allocator.Limit{Cap: limit}, Observe: observe})
	trial.Passed = !r.OOM
	trial.Meters = runner.Meters{PeakAllocated: &r.PeakAllocated, PeakReserved: &r.PeakReserved}
	return trial
}

func findScriptBoundary(t *testing.T, script epochstest.Script, seqLen, batch int) proto.Bytes {
	t.Helper()
	options := allocator.SweepOptions{Settings: epochSettings(), Recorded: epochSettings()}
	truth, err := allocator.Sweep(runScript(t, script, seqLen, batch, 0).Events, options)
	if err != nil {
		t.Fatal(err)
	}
	return proto.Bytes(truth.Boundary)
}

func fleetOfScript(t *testing.T, script epochstest.Script) *simFleet {
	t.Helper()
	f := fleetOf(t, nil)
	f.torch = "2.16.0"
	f.hasGuesses = script.Accumulate > 1
	f.try = func(_ sim.Config, req runner.Request) (sim.Trial, error) {
		return runScript(t, script, req.SeqLen, req.Batch, req.QuotaBytes), nil
	}
	return f
}

// The swept batch sizes, 2 and 4, give an even number of steps. Only batch 3 ends an epoch in the middle of a round.
func TestAnUnseenEndOfAnEpochGetsAnAllowanceUntilItIsChecked(t *testing.T) {
	script := epochstest.Script{Epochs: 2, Train: epochstest.Examples(39, 1), Validate: epochstest.Examples(28, 2)}
	script.Accumulate = 2
	findExcess := func(f *simFleet) float64 {
		return float64(f.quota(1555, 3))/float64(findScriptBoundary(t, script, 1555, 3)) - 1
	}

	unchecked := fleetOfScript(t, script)
	unchecked.sweep("s", checks(0), 1536, 1560, 1600)
	if excess := findExcess(unchecked); excess < 0.1 {
		t.Errorf("without check runs, the quota lies only %.3f above the boundary", excess)
	}

	checked := fleetOfScript(t, script)
	checked.sweep("s", checks(24), 1536, 1560, 1600)
	if excess := findExcess(checked); excess < 0 || excess > 0.05 {
		t.Errorf("after check runs, the quota lies %.3f above the boundary", excess)
	}
	for _, r := range checked.replica.View().Records.All() {
		if r.IsCheck() && r.Check.Cap > r.LeastNeed()*115/100 {
			t.Errorf("the check run at %s had the allowance: %s for %s", r.Cell, r.Check.Cap, r.LeastNeed())
		}
	}
}

func TestAJobWithEpochsGetsTightQuotasAndFewFormulas(t *testing.T) {
	script := epochstest.Script{Epochs: 1, Train: epochstest.Examples(38, 1), Validate: epochstest.Examples(28, 2)}
	f := fleetOfScript(t, script)
	caps := f.sweep("s", checks(24), 1536, 1792, 2048)
	var above []float64
	for length := 1537; length <= 2048; length += 13 {
		for batch := 2; batch <= 4; batch++ {
			boundary := findScriptBoundary(t, script, length, batch)
			formula, _ := capAt(caps, length, batch)
			quota := f.quota(length, batch)
			if min(quota, formula) < boundary {
				t.Fatalf("length %d at batch %d gets %s and %s for %s", length, batch, quota, formula, boundary)
			}
			above = append(above, float64(quota)/float64(boundary)-1)
		}
	}
	slices.Sort(above)
	if median := above[len(above)/2]; median > 0.05 || len(caps) > 6 {
		t.Errorf("the median quota lies %.3f above the boundary, and there are %d formulas", median, len(caps))
	}
}
