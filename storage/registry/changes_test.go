package registry

import (
	"math"
	"testing"
)

// A watcher that names the largest number there is has everything.
func TestNothingIsAboveTheLastPosition(t *testing.T) {
	l := newLog(t)
	l.apply(sweep("s", 64))
	for since, want := range map[uint64]int{0: 1, math.MaxUint64: 0} {
		if got := new(Tally).Changes(l.View(), since, Records{}); len(got) != want {
			t.Errorf("since %d: %+v", since, got)
		}
	}
}
