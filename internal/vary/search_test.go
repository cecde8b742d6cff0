package vary

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
)

func TestFindLargest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		floor, factor := rapid.Float64Range(1, 1e10).Draw(t, "floor"), rapid.Float64Range(1, 1e9).Draw(t, "factor")
		power, limit := rapid.IntRange(0, 3).Draw(t, "power"), proto.Bytes(rapid.Int64Range(0, 1<<37).Draw(t, "limit"))
		need := func(value int) proto.Bytes {
			return proto.Bytes(min(max(floor, factor*math.Pow(float64(value), float64(power))), 1e18)).RoundUp(proto.DefaultStep)
		}
		calls := 0
		got, _ := findLargest(func(value int) (proto.Bytes, error) { calls++; return need(value), nil }, limit, 6)
		if got > 0 && need(got) > limit || got < MaxValue && need(got+1) <= limit || calls > 70 {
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
