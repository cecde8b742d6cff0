//go:build long

package fleetsim

import (
	"runtime"
	"strings"
	"testing"
)

// TestMoreGPUHistories plays enough histories for every kind of event to occur.
func TestMoreGPUHistories(t *testing.T) { playGPUHistories(t, 25) }

// TestRareHistories plays seeds with events that few histories have.
func TestRareHistories(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a job that varies seems to grow":              479,
		"a sweep is cancelled while a driver is gone":  768,
		"a size is measured in two steps":              914,
		"jumps under cudaMallocAsync":                  1196,
		"the last GPU of a driver strays near the end": 1213,
		"a bisection's check runs lie in a gap":        1376,
		"a matrix asks for the size of a check run":    1532,
		"a cell that was given up joins a new sample":  1936,
		"a cancelled sweep allowed more check runs":    1938,
		"other settings have run at the long end":      1799576658,
	} {
		t.Run(name, func(t *testing.T) { play(t, seed, 1) })
	}
}

// TestSameAgain: the same Config gives the same history, event for event, however
// many processors there are and whatever was played before.
func TestSameAgain(t *testing.T) {
	procs := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(procs)
	for seed := range uint64(4) {
		cfg := Config{Seed: 1000 + seed, Faults: Faults(), Story: true}
		a, err := Run(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		runtime.GOMAXPROCS(1 + int(seed)%4)
		b, err := Run(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Join(a.Story, "\n") != strings.Join(b.Story, "\n") || a.Events != b.Events {
			t.Errorf("seed %d goes two ways: %d and %d events", cfg.Seed, a.Events, b.Events)
		}
	}
}
