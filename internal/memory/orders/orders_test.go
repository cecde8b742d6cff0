package orders

import (
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestHeadroomFindsAFailBandAboveACapThatFits(t *testing.T) {
	const mib = 1 << 20
	// Under 1050 MiB, the second block makes the allocator give the first one's segment back. Otherwise the third
	// block settles in that segment, and leaves no room for the last.
	step := NewStep([]Block{
		{Size: 500 * mib, Born: 0, Freed: 0.1},
		{Size: 550 * mib, Born: 0.2, Freed: 0.5},
		{Size: 20 * mib, Born: 0.3, Freed: 0.9},
		{Size: 600 * mib, Born: 0.6, Freed: 0.7},
	}, nil)
	loop := Loop{Fixed: NewStep(nil, nil), Draw: func(*rand.Rand) []Turn { return []Turn{{Step: step, Scale: 1}} }}
	search := Search{From: 1000 * proto.MiB, Passes: 100, Work: 1 << 20}

	if found := loop.FindCap(search); found.Cap != search.From {
		t.Fatalf("without headroom the cap is %s, want %s", found.Cap, search.From)
	}

	search.Headroom = 0.08
	if found := loop.FindCap(search); found.Cap < 1100*proto.MiB || found.Cap > 1130*proto.MiB {
		t.Errorf("the cap is %s, want one just above the band from 1050 to 1100 MiB", found.Cap)
	}
}

// newStepWithNarrowBand returns one that fails under exactly 1050 MiB. From there on, its third block keeps the first
// one's segment alive, and the last one needs 2 MiB more.
func newStepWithNarrowBand() *Step {
	const mib = 1 << 20
	return NewStep([]Block{
		{Size: 500 * mib, Born: 0, Freed: 0.1},
		{Size: 550 * mib, Born: 0.2, Freed: 0.9},
		{Size: 20 * mib, Born: 0.3, Freed: 0.9},
		{Size: 512, Born: 0.4, Freed: 0.9},
	}, nil)
}

func TestConfirmLeavesOnlyABandThatIsNear(t *testing.T) {
	loop := Loop{Fixed: NewStep(nil, nil), steps: []*Step{newStepWithNarrowBand()}}

	for from, isNear := range map[proto.Bytes]bool{1000: false, 1048: true, 1050: true, 1052: false} {
		got := loop.Confirm(Search{From: from * proto.MiB, Work: 1 << 16}).Cap / proto.MiB
		if (got != from) != isNear || (isNear && got <= 1050) {
			t.Errorf("from %d MiB it confirms %d", from, got)
		}
	}
}

func TestAFewReplaysFindANarrowFailBandFarAboveTheCap(t *testing.T) {
	order := []Turn{{Step: newStepWithNarrowBand(), Scale: 1}}
	loop := Loop{Fixed: NewStep(nil, nil), Draw: func(*rand.Rand) []Turn { return order }}
	fitsUnder := func(limit proto.Bytes) bool {
		_, fits := (&finder{loop: loop}).replay(order, limit*proto.MiB)
		return fits
	}
	if !fitsUnder(600) || !fitsUnder(1048) || fitsUnder(1050) || !fitsUnder(1052) {
		t.Fatal("the step does not fail at 1050 MiB alone")
	}

	found := loop.FindCap(Search{From: 600 * proto.MiB, Headroom: 1, Passes: 1, Work: 1 << 16})
	if found.Cap != 1052*proto.MiB || found.Replays > 4 {
		t.Errorf("got %+v, want 1052 MiB after a few replays", found)
	}
}
