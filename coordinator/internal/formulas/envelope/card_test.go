package envelope

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// As in the example "article", one cell has a larger batch, and all sizes below it are estimated from it.
func TestASweptSizeThatFitsTheCardGetsAFormulaThatFits(t *testing.T) {
	largest := Size{SeqLen: 384, Batch: 4}
	g := Group{Swept: append(sweep([]int{128, 384}, []int{1}), largest), Fixed: 18000 * mib}
	g.Find = func(l, b int, _ proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
		e := sizing.Evidence{Boundary: 28000 * mib, Kind: sizing.Estimated, Fixed: g.Fixed, Outside: new(600 * mib)}
		if b == 1 {
			e.Boundary = 21000 * mib
		}
		if (Size{SeqLen: l, Batch: b}) == largest {
			e.Kind = sizing.Measured
		}
		return e, false, 0
	}
	before := capsOf(t, Fit(g))
	g.Card = 32000 * mib
	after := capsOf(t, Fit(g))
	if before[largest] < g.Card || after[largest] < 28000*mib || after[largest]+600*mib > g.Card {
		t.Errorf("its cap is %s, and %s for an unknown card", after[largest], before[largest])
	}
	for at, was := range before {
		if at != largest && after[at] != was {
			t.Fatalf("the cap of %v went from %s to %s", at, was, after[at])
		}
	}
}
