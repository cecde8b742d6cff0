//go:build nightly

package predict

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
)

// TestFormulasOfAFourAxisSweep compares the formulas of a simulated sweep with exact replays.
func TestFormulasOfAFourAxisSweep(t *testing.T) {
	checkRandomCells(t, axes{lengths: []int{128, 256, 384, 512}, batches: []int{1, 2, 4}, chunks: []int{0, 64},
		drivers:  []string{sim.Driver, sim.Driver + "-synthetic"},
		settings: []string{"", "expandable_segments:True"}}, 500)
}

// An exact search can take seconds for a cell under these settings, so fewer are compared.
func TestFormulasUnderMaxSplitSize(t *testing.T) {
	checkRandomCells(t, axes{lengths: []int{256, 384}, batches: []int{1, 2}, chunks: []int{0},
		drivers: []string{sim.Driver}, settings: []string{"expandable_segments:True,max_split_size_mb:128"}}, 5)
	checkRandomCells(t, axes{lengths: []int{128, 256, 384, 512}, batches: []int{1, 2}, chunks: []int{0, 64},
		drivers: []string{sim.Driver}, settings: []string{"max_split_size_mb:128"}}, 40)
}

func TestFormulasOfRealSweeps(t *testing.T) {
	for _, file := range []string{"esmfold-24", "longest-short", "esmfold-gpu", "esmfold-gpu-580.178.04"} {
		checkLeftOut(t, "h200-esmfold/"+file+".json", 0)
	}
	checkLeftOut(t, "h200-esmfold/esmfold-24.json", 64)
	checkLeftOut(t, "h200-esmfold/longest-short.json", 64)
	checkLeftOut(t, "h200-others/train.json", 0)
	checkLeftOut(t, "h200-others/write.json", 0)
}
