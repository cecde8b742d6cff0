//go:build nightly && long && !race

package fleetsim

import (
	"os"
	"strconv"
	"testing"
)

// TestManyHistories is TestHistories for 500 new seeds. The race detector makes each
// history ten times slower, and they share nothing that could race.
func TestManyHistories(t *testing.T) {
	first, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64) // 0 if it is not set
	play(t, first, 500)
}
