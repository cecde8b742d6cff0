package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// listFreshSizes returns the sizes that did not lie between those of two earlier runs. An agent cannot fork those.
func (r *Rig) listFreshSizes() (fresh [][2]int) {
	sizes := lists.Map(r.Toy.Runs, func(run *Run) [2]int { return [2]int{run.Cell.SeqLen, run.Cell.Batch} })
	for _, size := range sizes {
		isBelow := func(other [2]int) bool { return other[0] <= size[0] && other[1] <= size[1] }
		isAbove := func(other [2]int) bool { return other[0] >= size[0] && other[1] >= size[1] }
		if !slices.ContainsFunc(fresh, isBelow) || !slices.ContainsFunc(fresh, isAbove) {
			fresh = append(fresh, size)
		}
	}
	return fresh
}

func TestAllRunsOfASweepLieBetweenItsFirstTwo(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 64, 80], batch: [2, 4, 6]"})
	if fresh := r.listFreshSizes(); !slices.Equal(fresh, [][2]int{{40, 2}, {80, 6}}) {
		t.Errorf("of %d runs, these lay outside the earlier ones: %v", len(r.Toy.Runs), fresh)
	}
}

func TestASweepWithoutItsLargestCornerBeginsWithBothNeighbours(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{
		Name: "a", Axes: "seq_len: [40, 56, 64, 80], batch: [2, 4, 6]", Search: onlyRecordings,
		More: "exclude: [{seq_len: 80, batch: 6}]",
	})
	fresh := r.listFreshSizes()
	if len(fresh) != 3 || !slices.Contains(fresh, [2]int{80, 4}) || !slices.Contains(fresh, [2]int{64, 6}) {
		t.Errorf("these runs lay outside the earlier ones: %v", fresh)
	}
}
