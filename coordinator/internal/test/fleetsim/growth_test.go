package fleetsim

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// seemsGrown is the kind of a violation that breaks no promise, and only ends its history. No job of a town grows, but
// the first high run of one that varies cannot be told from growth. The coordinator's oracle plays what follows then.
const seemsGrown = "seems grown"

// grows checks that the fleet has taken nothing for growth but what a size does from run to run.
func (c *checker) grows(increases registry.Increases) {
	kind := seemsGrown
	if slices.ContainsFunc(increases, c.town.isMadeUp) {
		kind = "growth"
	}
	c.fail(kind, fmt.Sprintf("the job has not changed, and gets %+v", increases))
}

// isMadeUp reports whether an increase names a run, although no two runs of its size differ that much.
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
