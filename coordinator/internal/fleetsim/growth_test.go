package fleetsim

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// In this history, a size that varies from run to run reaches its highest peak only after a second sweep has begun.
func TestFleetGoesOnAfterVariationLooksLikeGrowth(t *testing.T) { play(t, 479, 1) }

// isMadeUp reports whether the fleet claims that a run has shown growth, although no run differed so much. No job of a
// town grows, but the first high run of one that varies cannot be told from growth.
func (t *town) isMadeUp(increase registry.Increase) bool {
	if !increase.HasRun() {
		return false
	}
	for _, tr := range t.truths {
		hasSize := tr.cell.SeqLen == increase.Run.SeqLen && tr.cell.Batch == increase.Run.Batch
		if hasSize && tr.deviates == deviateOrder && increase.Bytes <= tr.spread() {
			return false
		}
	}
	return true
}

// spread returns the most by which the peaks of a cell's recordings differ.
func (t *truth) spread() proto.Bytes {
	var allocated, reserved []int64
	for way := range t.recorded {
		result := t.run(0, way, nil)
		allocated = append(allocated, result.PeakAllocated)
		reserved = append(reserved, result.PeakReserved)
	}
	return proto.Bytes(max(slices.Max(allocated)-slices.Min(allocated), slices.Max(reserved)-slices.Min(reserved)))
}
