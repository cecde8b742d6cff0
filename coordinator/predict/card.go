package predict

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fitToCard returns a prediction whose peak does not exceed the cell's card. If the allocator retries on the
// whole card too, there is no no-retry quota.
func fitToCard(p proto.Prediction, r plan.Replay, inventory registry.Inventory) proto.Prediction {
	card := findSmallestCard(r, inventory)
	if card.Usable == 0 {
		return p
	}
	room := card.Usable - max(card.Context, r.Overhead)
	p.PeakReserved = replay.PeakOnCard(p.PeakReserved, p.Boundary.Boundary, room)
	if p.NoRetry > max(card.Usable, p.Boundary.Boundary) {
		p.NoRetry = 0
	}
	return p
}

// findSmallestCard returns the smallest GPU of the cell's model. Usable is 0 if none is known.
func findSmallestCard(r plan.Replay, inventory registry.Inventory) (smallest proto.Baseline) {
	for _, gpu := range inventory.GPUs {
		usable := cmp.Or(gpu.Baseline.Usable, gpu.Card.Total)
		if gpu.Origin != r.Key.Origin || gpu.Stack.GPU != r.Cell.GPU || usable == 0 {
			continue
		}
		smallest.Usable = min(cmp.Or(smallest.Usable, usable), usable)
		smallest.Context = max(smallest.Context, gpu.Baseline.Context)
	}
	if smallest.Usable == 0 {
		known, _ := cards.Lookup(r.Cell.GPU)
		smallest.Usable = known.Usable
	}
	return smallest
}
