package caching

import (
	"slices"
	"testing"
)

// TestAdaptive: 30 MiB of weights, a workspace of 60, an output of 20, a workspace of 40.
func TestAdaptive(t *testing.T) {
	held := func(mib int64) []Event { return []Event{{Action: Alloc, Addr: uint64(mib) << 32, Size: mib << 20}} }
	brief := func(mib int64) []Event {
		return append(held(mib), Event{Action: FreeRequested, Addr: uint64(mib) << 32}, Event{Action: FreeCompleted, Addr: uint64(mib) << 32})
	}
	oom := func(mib int64) []Event { return []Event{{Action: OOM, Size: mib << 20}} }
	p, err := Compile(slices.Concat(held(30), brief(60), held(20), brief(40)))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		run  [][]Event
		mib  int64 // 0: not adaptive
	}{
		{"one dispensable workspace speaks for all", [][]Event{held(30), oom(60), held(20), brief(40)}, 50},
		{"but for one that ended the run", [][]Event{held(30), oom(60), held(20), oom(40)}, 90},
		{"whose smallest plan counts", [][]Event{held(30), oom(60), held(20), oom(40), oom(16), oom(50)}, 66},
		{"a refused tensor is no plan", [][]Event{held(30), oom(60), brief(12), oom(20)}, 50},
		{"nothing was caught", [][]Event{held(30), oom(60)}, 0},
		{"the workload itself asks for less", [][]Event{held(30), oom(60), held(10), brief(40)}, 0},
		{"it goes on behind the end", [][]Event{held(30), oom(60), held(20), brief(40), held(12)}, 0},
	} {
		run, err := ReadCapped(slices.Concat(c.run...))
		if err != nil {
			t.Fatal(err)
		}
		var s SweepResult
		if adaptive, ok := p.Adaptive(Settings{}, run); ok {
			s, err = adaptive.Sweep(SweepOptions{})
		}
		if err != nil || s.Boundary != c.mib<<20 {
			t.Errorf("%s: boundary %d MiB, want %d; %v", c.name, s.Boundary>>20, c.mib, err)
		}
	}
}
