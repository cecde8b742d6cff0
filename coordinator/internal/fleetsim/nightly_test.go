//go:build nightly && long && !race

package fleetsim

import "testing"

// TestManyHistories is TestHistories for 2,000 seeds. The race detector makes each
// history ten times slower, and they share nothing that could race.
func TestManyHistories(t *testing.T) { play(t, *seedFlag, 2000) }
