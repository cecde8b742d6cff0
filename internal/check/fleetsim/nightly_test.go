//go:build nightly && long && !race

package fleetsim

import "testing"

// TestManyHistories is TestHistories ten times as long. The race detector makes each
// history ten times slower, and they share nothing that could race.
func TestManyHistories(t *testing.T) { play(t, 10*histories) }
