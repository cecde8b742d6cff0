package caching

import (
	"errors"
	"testing"
)

// TestServed: what was refused under a quota is told to need at least what a run
// without one shows, and no more than it.
func TestServed(t *testing.T) {
	const mib = 1 << 20
	whole := []Event{
		{Action: SegmentAlloc, Addr: 1 << 40, Size: 30 * mib}, {Action: Alloc, Addr: 1 << 40, Size: 30 * mib},
		{Action: SegmentAlloc, Addr: 1<<40 - 64*mib, Size: 40 * mib}, {Action: Alloc, Addr: 1<<40 - 64*mib, Size: 40 * mib},
		{Action: FreeRequested, Addr: 1 << 40, Size: 30 * mib}, {Action: FreeCompleted, Addr: 1 << 40, Size: 30 * mib},
	}
	// Under 100 MiB the free segment of 30 goes back first, and it is refused all the same.
	refused := append(whole[:len(whole):len(whole)], Event{Action: SegmentFree, Addr: 1 << 40, Size: 30 * mib},
		Event{Action: OOM, Addr: 7, Size: 62 * mib}, Event{Action: FreeRequested, Addr: 1<<40 - 64*mib, Size: 40 * mib})
	got, err := Served(refused, Settings{})
	if err != nil {
		t.Fatal(err)
	}
	if last := got[len(got)-1]; last.Action != Alloc || last.Size != 62*mib || len(got) != len(whole)+2 {
		t.Errorf("%+v", got)
	}
	s, err := Sweep(got, SweepOptions{})
	if err != nil || s.SelfCheckMismatches != 0 || s.Boundary != 102*mib || s.NoRetry != 132*mib {
		t.Errorf("boundary %d, no-retry %d, %d mismatches, %v", s.Boundary/mib, s.NoRetry/mib, s.SelfCheckMismatches, err)
	}
	if _, err := Served(whole, Settings{}); !errors.Is(err, ErrNotRefused) {
		t.Errorf("nothing was refused: %v", err)
	}
	for _, set := range []Settings{{Expandable: true}, {MaxSplit: 64 * mib}} { // recorded under other rules than it is told
		if _, err := Served(refused, set); err != nil {
			t.Error(err)
		}
	}
}
