//go:build long

package predict

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
)

// One recording serves both environments, so the second group has no run at all. At batch 3,
// length 320 needs 3 % less than its neighbours.
func TestEveryEnvironmentGetsFormulas(t *testing.T) {
	checkRandomCells(t, axes{lengths: []int{312, 318, 328}, batches: []int{3}, chunks: []int{0},
		drivers: []string{sim.Driver}, settings: []string{"", "max_split_size_mb:128"}}, 16)
}
