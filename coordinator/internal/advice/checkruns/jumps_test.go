package checkruns

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// withGap is a job that has run at two lengths, with a jump between them.
func withGap(below, above int) Group {
	return Group{
		Swept:  []Size{{SeqLen: below, Batch: 1}, {SeqLen: above, Batch: 1}},
		Limit:  24,
		Usable: func(Size) bool { return true },
		Jumps:  Jumps{Map: jumps.Map{Sides: [][]Size{{{SeqLen: below, Batch: 1}}, {{SeqLen: above, Batch: 1}}}}},
	}
}

// locate plays the search for a jump after some length, and returns the lengths that it has tried.
func locate(g *Group, last int) (tried []int) {
	for picks := NextRound(*g); len(picks) > 0; picks = NextRound(*g) {
		finish(g, picks, func(run *Run) {
			side := min(1, max(0, run.SeqLen-last))
			g.Jumps.Sides[side] = append(g.Jumps.Sides[side], run.Size)
			tried = append(tried, run.SeqLen)
		})
	}
	return tried
}

func TestRoundLengthsAreTriedFirst(t *testing.T) {
	for last, want := range map[int][]int{
		256: {256, 257},
		255: {256, 255},
		300: {256, 257, 320, 300, 301},
	} {
		if tried := locate(new(withGap(200, 400)), last); !slices.Equal(tried, want) {
			t.Errorf("for a jump after %d, it tries %v", last, tried)
		}
	}
}

func TestAJumpAtAnyLengthIsLocated(t *testing.T) {
	for last := 200; last < 400; last++ {
		g := withGap(200, 400)
		if tried := locate(&g, last); !g.Jumps.IsLocated(0) || len(tried) > 14 {
			t.Fatalf("for a jump after %d, it tries %v", last, tried)
		}
	}
}

func TestTheSearchLeavesARunForEachSide(t *testing.T) {
	g := withGap(200, 400)
	g.Swept[0].SeqLen = 100
	g.Limit = 1
	g.Jumps.Unchecked = []formulaset.Sizes{{box(100, 200, 1, 1)}}
	if picks := NextRound(g); len(picks) != 1 || picks[0].SeqLen >= 200 {
		t.Errorf("got %v", picks)
	}
}

func TestTheSearchEndsIfItsRunsNarrowNothing(t *testing.T) {
	g := withGap(200, 400)
	finish(&g, NextRound(g), func(*Run) {})
	if picks := NextRound(g); len(picks) > 0 {
		t.Errorf("got %v", picks)
	}
}

func TestRepeatedStepsTakeTwoRuns(t *testing.T) {
	g := withGap(100, 4000)
	g.Jumps.Map = jumps.Map{Sides: [][]Size{g.Jumps.Recorded()}, Padding: jumps.Padding{Multiple: 64}}
	picks := NextRound(g)
	if lengths := lists.Map(picks, func(p Pick) int { return p.SeqLen }); !slices.Equal(lengths, []int{3904, 3905}) {
		t.Fatalf("got %v", picks)
	}
	finish(&g, picks, func(run *Run) { g.Jumps.Sides[0] = append(g.Jumps.Sides[0], run.Size) })
	if picks := NextRound(g); len(picks) > 0 {
		t.Errorf("it goes on with %v", picks)
	}
}

func TestTheFirstRoundLeavesRunsForJumps(t *testing.T) {
	g := sweep()
	g.Planned = g.Limit
	first := NextRound(g)
	finish(&g, first, func(*Run) {})
	if second := NextRound(g); len(first) != g.Limit/2 || len(second) != g.Limit/2 {
		t.Errorf("the rounds have %d and %d runs", len(first), len(second))
	}
}

func TestEachSideRunsJustAfterItsRoundestLength(t *testing.T) {
	g := withGap(72, 73)
	g.Swept = []Size{{SeqLen: 48, Batch: 1}, {SeqLen: 96, Batch: 1}}
	g.Jumps.Ranges = []formulaset.Sizes{{box(48, 72, 1, 1)}, {box(73, 96, 1, 1)}}
	picks := NextRound(g)
	if lengths := lists.Map(picks, func(p Pick) int { return p.SeqLen }); !slices.Equal(lengths, []int{65, 81}) {
		t.Errorf("it tries %v", lengths)
	}
	finish(&g, picks, func(*Run) {})
	if picks := NextRound(g); len(picks) > 0 {
		t.Errorf("then it tries %v", picks)
	}
}

func TestTheSearchRunsBetweenTheCellsOfADenseSweep(t *testing.T) {
	g := withGap(33, 63)
	g.Usable = func(s Size) bool { return s.SeqLen%2 == 1 }
	tried := locate(&g, 48)
	if !slices.Contains(tried, 47) || !slices.Contains(tried, 49) {
		t.Errorf("for a jump after 48, it tries %v", tried)
	}
}
