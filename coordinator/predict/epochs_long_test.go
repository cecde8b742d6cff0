//go:build long

package predict

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/test/epochstest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAJobWithEpochsGetsTightQuotasAndFewFormulas(t *testing.T) {
	script := epochstest.Script{Epochs: 1, Train: epochstest.Examples(38, 1), Validate: epochstest.Examples(28, 2)}
	settings := allocator.Settings{Ties: allocator.TiesBySegmentAge}
	// record returns a run under a cap, as the allocator places it.
	record := func(seqLen, batch int, limit int64) (r allocator.ReplayResult, events []allocator.Event) {
		program, err := allocator.Compile(script.Events(seqLen, batch))
		if err != nil {
			t.Fatal(err)
		}
		observe := func(e allocator.Event) { events = append(events, e) }
		r = program.Replay(settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: limit}, Observe: observe})
		return r, events
	}
	f := fleetOf(t, nil)
	f.torch = "2.16.0"
	f.try = func(_ sim.Config, req runner.Request) (sim.Trial, error) {
		r, events := record(req.SeqLen, req.Batch, req.QuotaBytes)
		meters := runner.Meters{PeakAllocated: &r.PeakAllocated, PeakReserved: &r.PeakReserved}
		return sim.Trial{Passed: !r.OOM, Meters: meters, Events: events}, nil
	}
	caps := f.sweep("s", checks(24), 1536, 1792, 2048)
	var above []float64
	for length := 1537; length <= 2048; length += 13 {
		for batch := 2; batch <= 4; batch++ {
			_, events := record(length, batch, 0)
			truth, err := allocator.Sweep(events, allocator.SweepOptions{Settings: settings, Recorded: settings})
			formula, _ := capAt(caps, length, batch)
			quota := f.quota(length, batch)
			if err != nil || min(quota, formula) < proto.Bytes(truth.Boundary) {
				t.Fatalf("length %d at batch %d gets %s and %s for %d bytes: %v",
					length, batch, quota, formula, truth.Boundary, err)
			}
			above = append(above, float64(quota)/float64(truth.Boundary)-1)
		}
	}
	slices.Sort(above)
	if median := above[len(above)/2]; median > 0.05 || len(caps) > 6 {
		t.Errorf("the median quota lies %.3f above the boundary, and there are %d formulas", median, len(caps))
	}
}
