//go:build nightly

package toyfleet

import (
	"fmt"
	"os"
	"strconv"
	"testing"
)

// Seeds 1, 79, 81, 94 and 1254 found wrong overheads, 16 a formula that rose, 48 recordings without a reason, 1321
// a fit that stated its error for sizes which its memory model did not cover, and 1798771734 unannounced check runs.
// Seed 1798771705 has a fit without a memory model, and 1798771669 a bisection that stops below a wide fail band.
// Seed 1798771645 built memory models without end, and 1798771663 had a formula below an estimate's quota. Seeds
// 1798771653 and 1798771681 made unannounced runs: at the edges of fail bands, and up to another team's limit.
// Seed 1321 also left out the runs that waited for an anchor. In 20270178, check runs under another kind of
// quota raised the margin of quotas, but not that of their formula. In 20270135, the fit of one batch size took
// activations for fixed overhead.
func TestMatricesThatOnceFailed(t *testing.T) {
	seeds := []uint64{1, 16, 48, 79, 81, 94, 1254, 1321, 20270135, 20270178,
		1798771645, 1798771653, 1798771663, 1798771669, 1798771681, 1798771705, 1798771734}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRandomMatrices(t, seed) })
	}
}

// TestRandomMatrices draws 200 matrices, two for each fleet.
func TestRandomMatrices(t *testing.T) {
	const fleets = 100
	first, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // 0 if it is not set
	for seed := first; seed < first+fleets; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			checkRandomMatrices(t, seed)
		})
	}
}
