package vary

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestFindLargest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		truth, start := rapid.IntRange(0, 2*MaxValue).Draw(t, "truth"), rapid.IntRange(0, MaxValue).Draw(t, "start")
		calls := 0
		got, _ := findLargest(func(value int) (bool, error) { calls++; return value <= truth, nil }, start)
		if got != min(truth, MaxValue) || calls > 40 {
			t.Fatalf("found %d in %d calls", got, calls)
		}
	})
}

func TestSearchByRunsEndsWithAPass(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		predicted, truth := rapid.IntRange(1, 5000).Draw(t, "predicted"), rapid.IntRange(0, 6000).Draw(t, "truth")
		possible := predicted + rapid.IntRange(0, 1000).Draw(t, "more")
		var tried []int
		got, _ := searchByRuns(predicted, possible, func(value int) (bool, error) {
			tried = append(tried, value)
			return value <= truth, nil
		})
		if got > truth || got > 0 && !slices.Contains(tried, got) || got+got/precision < min(truth, possible) || len(tried) > 18 {
			t.Fatalf("got %d after %v", got, tried)
		}
		if truth >= predicted && possible == predicted && len(tried) != 1 {
			t.Fatalf("a right prediction took the runs %v", tried)
		}
	})
}
