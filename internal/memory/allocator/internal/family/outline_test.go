package family

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// recordSteps turns a list into events. A positive number allocates that many bytes, and -n frees the n-th allocation.
func recordSteps(steps ...int64) (events []Event) {
	var tensors []Event
	for _, step := range steps {
		if step > 0 {
			tensors = append(tensors, Event{Action: caching.Alloc, Addr: uint64(len(tensors)+1) << 40, Size: step})
			events = append(events, tensors[len(tensors)-1])
			continue
		}
		t := tensors[-step-1]
		events = append(events, Event{Action: caching.FreeRequested, Addr: t.Addr, Size: t.Size},
			Event{Action: caching.FreeCompleted, Addr: t.Addr, Size: t.Size})
	}
	return events
}

func TestOnlyProgramsThatNeedTheSameShareAnOutline(t *testing.T) {
	const large, small = 100 << 20, 1 << 20
	for name, c := range map[string]struct {
		a, b []int64
		same bool
	}{
		"frees at the end":         {[]int64{large, large}, []int64{large, large, -1, -2}, true},
		"a small temporary tensor": {[]int64{large, 512, large, -1, large}, []int64{large, 4096, -2, 512, large, -1, large}, true},
		"a larger tensor":          {[]int64{large, large}, []int64{large, large + 512}, false},
		"a later free":             {[]int64{large, -1, large}, []int64{large, large, -1}, false},
		"another of equal tensors": {[]int64{large, large, -1, large}, []int64{large, large, -2, large}, false},
		"one more small segment":   {[]int64{large, small, small}, []int64{large, small, small, small}, false},
		"mostly small tensors":     {[]int64{2 * small, small, 512}, []int64{2 * small, 512, small}, false},
	} {
		a, errA := caching.Compile(recordSteps(c.a...))
		b, errB := caching.Compile(recordSteps(c.b...))
		if errA != nil || errB != nil {
			t.Fatal(name, errA, errB)
		}
		if same := caching.FingerprintOf(a) == caching.FingerprintOf(b); same != c.same {
			t.Errorf("%s: the outlines are the same: %t", name, same)
		}
	}
}

func TestAScenarioThatOnlyFreesMoreAtTheEndIsLeftOut(t *testing.T) {
	for name, c := range map[string]struct {
		ending []int64
		want   int
	}{"frees": {[]int64{-1, -2}, 1}, "allocates": {[]int64{64 << 20}, 2}} {
		var recordings []Recording
		for i, length := range []int64{10, 20, 30, 40, 50, 60, 70, 80} {
			steps := append(slices.Repeat([]int64{8 << 20}, 10), length<<20, length<<21)
			if i >= 4 {
				steps = append(steps, c.ending...)
			}
			recordings = append(recordings, Recording{SeqLen: int(length), Batch: 1, Events: recordSteps(steps...)})
		}
		family, err := new(Family).WithRecordings(recordings, nil)
		if err != nil {
			t.Fatal(name, err)
		}
		all, distinct := 0, 0
		for range family.Scenarios(45, 1, 0) {
			all++
		}
		for range family.DistinctScenarios(45, 1, 0) {
			distinct++
		}
		if all != 2 || distinct != c.want {
			t.Errorf("%s: %d of %d scenarios are distinct, want %d of 2", name, distinct, all, c.want)
		}
	}
}
