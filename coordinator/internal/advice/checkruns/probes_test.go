package checkruns

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

func gridOf(lengths, batches []int) Group {
	g := Group{Planned: 4, Limit: 24, Usable: func(Size) bool { return true }}
	g.MayHaveSteps = true
	for _, batch := range batches {
		for _, length := range lengths {
			g.Swept = append(g.Swept, Size{SeqLen: length, Batch: batch})
		}
	}
	return g
}

func TestTheFirstRunsLieWhereAStepWouldShow(t *testing.T) {
	for _, c := range []struct {
		lengths, batches []int
		want             [][2]int
	}{
		{[]int{32, 64, 128}, []int{1}, [][2]int{{65, 1}, {127, 1}}},
		{[]int{25, 50, 100}, []int{4}, [][2]int{{65, 4}, {64, 4}, {99, 4}}},
		{[]int{32, 64, 128}, []int{1, 4, 16}, [][2]int{{65, 1}, {127, 1}, {128, 9}}},
		{[]int{32, 64, 128}, []int{1, 8}, [][2]int{{65, 1}, {127, 1}, {128, 5}, {128, 4}}},
		{[]int{41, 47}, []int{1, 2}, nil},
	} {
		g := gridOf(c.lengths, c.batches)
		picks := NextRound(g)
		atSteps := lists.Keep(picks, func(p Pick) bool { return p.Why == "where a step would show" })
		got := lists.Map(atSteps, func(p Pick) [2]int { return [2]int{p.SeqLen, p.Batch} })
		if !slices.Equal(got, c.want) || len(picks) != g.Planned {
			t.Errorf("%v at %v: the first round is %v", c.lengths, c.batches, picks)
		}
		finish(&g, picks, func(*Run) {})
		if more := NextRound(g); len(more) > 0 {
			t.Errorf("%v at %v: nothing missed, but %v follow", c.lengths, c.batches, more)
		}
	}
}
