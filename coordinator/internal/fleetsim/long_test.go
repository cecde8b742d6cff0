//go:build long

package fleetsim

import (
	"runtime"
	"strings"
	"testing"
)

// TestMoreGPUHistories plays enough histories for every kind of event to occur.
func TestMoreGPUHistories(t *testing.T) { playGPUHistories(t, 25) }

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
