package caching

import (
	"fmt"
	"slices"
	"testing"
)

// If the release of torch is not known, the boundary is that of the release that needs most.
func TestUnknownTorchGetsTheHighestBoundary(t *testing.T) {
	for file, worst := range map[string]TieRules{"L256_B2_c64": TiesBySegmentAge, "L384_B1_c64": TiesByAddress} {
		p := compileFile(t, traceDir+"/"+file+".parquet")
		boundaries := map[TieRules]int64{}
		for _, rules := range []TieRules{TiesByAddress, TiesBySegmentAge, TiesByAddress | TiesBySegmentAge} {
			o := SweepOptions{Settings: Settings{}.WithTies(rules), OneLayout: true}
			swept, err := p.Sweep(o)
			searched, errSearch := p.Search(o, Budget{Replays: 12})
			if err != nil || errSearch != nil || searched.Boundary != swept.Boundary {
				t.Fatalf("%s, %s: Sweep gives %d (%v), and Search %d (%v)", file, rules, swept.Boundary, err, searched.Boundary, errSearch)
			}
			boundaries[rules] = swept.Boundary
		}
		both, other := TiesByAddress|TiesBySegmentAge, (TiesByAddress|TiesBySegmentAge)&^worst
		if boundaries[both] != boundaries[worst] || boundaries[worst] < boundaries[other]+90*mib {
			t.Errorf("%s: the boundaries are %v, and %s should decide", file, boundaries, worst)
		}
	}
}

func TestTieRulesThatCannotDifferAreReplayedOnce(t *testing.T) {
	for expandable, want := range map[bool][]TieRules{false: {0, TiesBySegmentAge, TiesByBlockAge}, true: {0, TiesByBlockAge}} {
		var got []TieRules
		for _, s := range (Settings{Expandable: expandable, Ties: AllTieRules}).variants() {
			got = append(got, s.Ties)
		}
		if !slices.Equal(got, want) {
			t.Errorf("expandable %v: %d, want %d", expandable, got, want)
		}
	}
}

func TestRecordingsOfReleasesThatDifferKeepAllTheirTieRules(t *testing.T) {
	for _, c := range []struct {
		ofEach []TieRules
		want   TieRules
	}{
		{[]TieRules{AllTieRules, TiesByBlockAge}, TiesByBlockAge},
		{[]TieRules{AllTieRules, 0}, TiesByAddress},
		{[]TieRules{0, TiesBySegmentAge}, TiesByAddress | TiesBySegmentAge},
		{[]TieRules{TiesByBlockAge, TiesBySegmentAge, TiesByBlockAge}, TiesBySegmentAge | TiesByBlockAge},
	} {
		if got := SharedTieRules(c.ofEach); got != c.want {
			t.Errorf("recordings with the rules %03b share %03b, want %03b", c.ofEach, got, c.want)
		}
	}
}

func TestNewerTorchBeginsAfterTheNewestComparedRelease(t *testing.T) {
	minor := func(n int) string { return fmt.Sprintf("2.%d.1+cu130", n) }
	for torch, want := range map[string]bool{minor(newestMinor - 1): false, minor(newestMinor): false, minor(newestMinor + 1): true, "3.0": true, "": false} {
		if got := IsNewerTorch(torch); got != want {
			t.Errorf("torch %q is newer than the model: %v, want %v", torch, got, want)
		}
	}
}
