package checkruns

import (
	"math"
	"testing"
)

// draws returns the smallest and the largest sizes that are chosen for one reason, over many jobs.
func draws(g Group, why string) (low, high Size) {
	low = Size{math.MaxInt, math.MaxInt}
	for job := range 400 {
		g.Seed = string(rune(job))
		for _, p := range NextRound(g) {
			if p.Why == why {
				low, high = Size{min(low.SeqLen, p.SeqLen), min(low.Batch, p.Batch)}, Size{max(high.SeqLen, p.SeqLen), max(high.Batch, p.Batch)}
			}
		}
	}
	return low, high
}

func TestEachReasonDrawsFromItsWholeRange(t *testing.T) {
	g := Group{Swept: []Size{{8, 2}, {72, 26}}, Planned: 4, Limit: 5, Usable: func(Size) bool { return true }, Runs: []Run{{Size: Size{40, 16}, Round: 1, Shortfall: 0.1}}}
	for why, want := range map[string][2]Size{"near a miss": {{34, 13}, {46, 19}}, "at the small end": {{8, 2}, {16, 5}}, "at random": {{8, 2}, {72, 26}}} {
		if low, high := draws(g, why); [2]Size{low, high} != want {
			t.Errorf("%s: from %v to %v, want %v", why, low, high, want)
		}
	}
}

func TestScatterCountsFromFourMeasuredRuns(t *testing.T) {
	runs := []Run{{Round: 1, Shortfall: 0.1, Used: 1.1}, {Round: 1, Used: 0.9}, {Round: 1, Used: 0.9}, {Round: 1}}
	if got := MissShare(runs, false); got != 0.1 {
		t.Errorf("of three: %v", got)
	}
	// The mean is 0.95, and the standard deviation 0.1.
	if got := MissShare(append(runs, Run{Round: 1, Used: 0.9}), false); math.Abs(got-0.25) > 1e-9 {
		t.Errorf("of four: %v", got)
	}
}
