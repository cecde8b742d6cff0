package predict

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestNoPredictedPeakExceedsTheCard(t *testing.T) {
	const gib = proto.GiB
	gpu := func(model string, usable proto.Bytes) *registry.GPU {
		baseline := proto.Baseline{Usable: usable, Context: gib}
		return &registry.GPU{Sighting: registry.Sighting{Stack: proto.Stack{GPU: model}, Baseline: baseline}}
	}
	inventory := registry.Inventory{GPUs: map[proto.AgentID]*registry.GPU{
		"a": gpu("ours", 32*gib), "b": gpu("ours", 31*gib), "c": gpu("other", 8*gib),
	}}
	for name, c := range map[string]struct {
		model                                 string
		boundary, peak, wantPeak, wantNoRetry proto.Bytes
	}{
		"the cache fills the card": {"ours", 10 * gib, 760 * gib, 30 * gib, 0},
		"it stays within the card": {"ours", 10 * gib, 12 * gib, 12 * gib, 12 * gib},
		"the job does not fit":     {"ours", 40 * gib, 760 * gib, 40 * gib, 0},
		"the card is not known":    {"new", 10 * gib, 760 * gib, 760 * gib, 760 * gib},
	} {
		p := proto.Prediction{Boundary: proto.Boundary{Boundary: c.boundary, NoRetry: c.peak}, PeakReserved: c.peak}
		got := fitToCard(p, plan.Replay{Cell: proto.Cell{GPU: c.model}}, inventory)
		if got.PeakReserved != c.wantPeak || got.NoRetry != c.wantNoRetry {
			t.Errorf("%s: peak %s, no-retry %s", name, got.PeakReserved, got.NoRetry)
		}
	}
}
