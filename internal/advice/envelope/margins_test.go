package envelope

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Every length that the fit did not see needs more than its neighbours, by what the rule is meant to cover.
func TestMarginsCoverLengthsThatWereNotSeen(t *testing.T) {
	const weights = 8 * proto.GiB
	for rule, percent := range map[sizing.Rule]proto.Bytes{sizing.BetweenReplays: 5, sizing.BetweenSweptCells: 5, sizing.ChunkSpikes: 22} {
		seen := map[int]bool{}
		usual := func(l int) proto.Bytes { return weights + 20*proto.GiB + proto.Bytes(l)*proto.MiB }
		observe := func(l, _ int) proto.Bytes {
			seen[l] = true
			return usual(l)
		}
		g := Group{Swept: sweep(observe, []int{128, 256, 512}, []int{1}), Chunked: rule == sizing.ChunkSpikes, Weights: weights}
		if rule != sizing.BetweenSweptCells {
			g.Replay = observe
		}
		formulas := Fit(g)
		least, _, cells := compare(t, formulas, func(l, _ int) proto.Bytes {
			if seen[l] {
				return usual(l)
			}
			return usual(l) + (usual(l)-weights)*percent/100
		})
		if least < 0 || cells <= len(seen) {
			t.Errorf("%s: the cap is %.4f below the boundary; %d of %d lengths were seen", rule, -least, len(seen), cells)
		}
	}
}
