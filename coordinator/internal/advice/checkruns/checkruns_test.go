package checkruns

import (
	"math"
	"reflect"
	"testing"
)

func sweep() Group {
	g := Group{Planned: 12, Limit: 24, Seed: "job", Usable: func(Size) bool { return true }}
	for _, length := range []int{128, 256, 512, 1024} {
		g.Swept = append(g.Swept, Size{SeqLen: length, Batch: 2}, Size{SeqLen: length, Batch: 16})
	}
	return g
}

// finish adds a round to the group's runs, with the results that judge gives.
func finish(g *Group, picks []Pick, judge func(*Run)) {
	round := LastRound(g.Runs) + 1
	for _, p := range picks {
		run := Run{Size: p.Size, Round: round}
		judge(&run)
		g.Runs = append(g.Runs, run)
	}
}

func TestFirstRoundCoversGapsSmallEndAndRandomSizes(t *testing.T) {
	g := sweep()
	g.Gaps = []Size{
		{SeqLen: 256, Batch: 2},
		{SeqLen: 333, Batch: 2},
		{SeqLen: 2000, Batch: 2},
	} // swept, new, and outside the range
	picks := NextRound(g)
	if len(picks) != g.Planned || !reflect.DeepEqual(picks, NextRound(g)) {
		t.Fatalf("want the same %d sizes twice, got %v", g.Planned, picks)
	}
	seen, reasons := map[Size]bool{}, map[string]int{}
	for _, s := range g.Swept {
		seen[s] = true
	}
	for _, p := range picks {
		if seen[p.Size] || p.SeqLen < 128 || p.SeqLen > 1024 || p.Batch < 2 || p.Batch > 16 {
			t.Errorf("%v is known or outside the swept range", p)
		}
		if p.Why == "at the small end" && (p.SeqLen > 240 || p.Batch > 4) {
			t.Errorf("%v is not small", p)
		}
		seen[p.Size] = true
		reasons[p.Why]++
	}
	if !seen[Size{SeqLen: 333, Batch: 2}] || reasons["at the small end"] == 0 || reasons["at random"] == 0 {
		t.Errorf("a kind of size is missing: %v", picks)
	}
	finish(&g, picks, func(*Run) {})
	if more := NextRound(g); len(more) > 0 {
		t.Errorf("nothing missed, but more runs follow: %v", more)
	}
}

func TestMissesBringMoreRunsUpToTheLimit(t *testing.T) {
	g := sweep()
	finish(&g, NextRound(g), func(*Run) {})
	missed := &g.Runs[0]
	missed.Shortfall = 0.1
	picks := NextRound(g)
	if len(picks) != FewestAfterMiss || ratio(picks[0].SeqLen, missed.SeqLen) > 1.16 {
		t.Fatalf("after a miss at %v, want six runs, the first near it: %v", missed.Size, picks)
	}
	for ; len(picks) > 0; picks = NextRound(g) {
		finish(&g, picks, func(r *Run) { r.Shortfall = 0.01 })
	}
	if len(g.Runs) != g.Limit {
		t.Errorf("a job that always misses had %d runs, want %d", len(g.Runs), g.Limit)
	}
}

func TestRejectedSizesAreReplacedByRoundLengths(t *testing.T) {
	for name, accepts := range map[string]func(Size) bool{
		"multiples of 64": func(s Size) bool { return s.SeqLen%64 == 0 },
		"none":            func(Size) bool { return false },
	} {
		g := sweep()
		g.Limit = 100
		for picks := NextRound(g); len(picks) > 0; picks = NextRound(g) {
			finish(&g, picks, func(r *Run) { r.Rejected = !accepts(r.Size) })
		}
		tested := 0
		for _, r := range g.Runs {
			if !r.Rejected {
				tested++
			}
		}
		if len(g.Runs) > 2*g.Planned || name != "none" && tested != g.Planned {
			t.Errorf("%s: %d runs, of which %d tested something", name, len(g.Runs), tested)
		}
	}
}

func TestSmallRangesAndUnusableSizes(t *testing.T) {
	g := Group{Swept: []Size{{SeqLen: 64, Batch: 1}, {SeqLen: 64, Batch: 5}}, Planned: 10, Limit: 10,
		Usable: func(s Size) bool {
			return s.Batch != 3
		}}
	picks := NextRound(g)
	if len(picks) != 2 || picks[0].Batch+picks[1].Batch != 6 {
		t.Errorf("want batches 2 and 4, got %v", picks)
	}
}

func TestMissShare(t *testing.T) {
	for name, c := range map[string]struct {
		runs []Run
		more bool
		want float64
	}{
		"no miss":                {[]Run{{Round: 1}}, false, 0},
		"corrected and retested": {[]Run{{Round: 1, Shortfall: 0.1}, {Round: 2}}, false, 0},
		"about to be retested":   {[]Run{{Round: 1, Shortfall: 0.1}}, true, 0},
		"no runs left":           {[]Run{{Round: 1, Shortfall: 0.1}, {Round: 1, Shortfall: 0.02}}, false, 0.1},
		"nothing to learn from":  {[]Run{{Round: 1, Shortfall: 0.1, Unexplained: true}, {Round: 2}}, false, 0.1},
		"scatters widely":        {[]Run{{Round: 1, Used: 0.7}, {Round: 1, Used: 0.7}, {Round: 1, Used: 0.85}, {Round: 1, Used: 1}, {Round: 1, Used: 1, Shortfall: 0.001}}, false, 0.3},
		"keeps missing":          {[]Run{{Round: 1, Shortfall: 0.1}, {Round: 2, Shortfall: 0.04}, {Round: 3, Shortfall: 0.01}, {Round: 4}}, false, 0.0504},
	} {
		if got := MissShare(c.runs, c.more); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
