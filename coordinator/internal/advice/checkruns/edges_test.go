package checkruns

import (
	"math"
	"testing"
)

// draws returns the smallest and the largest sizes that are chosen for one reason, over many jobs.
func draws(g Group, why string) (low, high Size) {
	low = Size{SeqLen: math.MaxInt, Batch: math.MaxInt}
	for job := range 400 {
		g.Seed = string(rune(job))
		for _, p := range NextRound(g) {
			if p.Why == why {
				low = Size{SeqLen: min(low.SeqLen, p.SeqLen), Batch: min(low.Batch, p.Batch)}
				high = Size{SeqLen: max(high.SeqLen, p.SeqLen), Batch: max(high.Batch, p.Batch)}
			}
		}
	}
	return low, high
}

func TestEachReasonDrawsFromItsWholeRange(t *testing.T) {
	g := Group{Swept: []Size{{SeqLen: 8, Batch: 2}, {SeqLen: 72, Batch: 26}}, Planned: 4, Limit: 5,
		Usable: func(Size) bool {
			return true
		}, Runs: []Run{{Size: Size{SeqLen: 40, Batch: 16}, Round: 1, Shortfall: 0.1}}}
	for why, want := range map[string][2]Size{
		"near a miss":      {{SeqLen: 34, Batch: 13}, {SeqLen: 46, Batch: 19}},
		"at the small end": {{SeqLen: 8, Batch: 2}, {SeqLen: 16, Batch: 5}},
		"at random":        {{SeqLen: 8, Batch: 2}, {SeqLen: 72, Batch: 26}},
	} {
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
