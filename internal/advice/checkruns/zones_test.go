package checkruns

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
)

func TestTwoRunsReachTheLongEndAndALargeBatch(t *testing.T) {
	whole := formulaset.Sizes{{SeqLen: [2]int{128, 1024}, Batch: [2]int{2, 16}}}
	for _, seed := range []string{"a", "b", "c", "d"} {
		g := sweep()
		g.Seed = seed
		g.Planned = 2
		g.Zones = ListZones(whole, nil)
		picks := NextRound(g)
		if len(picks) != 2 || picks[0].SeqLen < 800 || picks[1].Batch < 9 {
			t.Errorf("seed %s gives %v", seed, picks)
		}
	}
}

func TestEachSideThatGrewGetsARunWithinTheLimit(t *testing.T) {
	checked := formulaset.Sizes{{SeqLen: [2]int{256, 1000}, Batch: [2]int{4, 8}}}
	gained := formulaset.Sizes{{SeqLen: [2]int{128, 1024}, Batch: [2]int{2, 16}}}.Without(checked...)
	g := sweep()
	g.Planned = 1
	g.Zones = ListZones(gained, checked)
	picks := NextRound(g)
	for side, isBeyond := range map[string]func(Pick) bool{
		"longer":  func(p Pick) bool { return p.SeqLen > 1000 },
		"shorter": func(p Pick) bool { return p.SeqLen < 256 },
		"larger":  func(p Pick) bool { return p.Batch > 8 },
		"smaller": func(p Pick) bool { return p.Batch < 4 },
	} {
		if !slices.ContainsFunc(picks, isBeyond) {
			t.Errorf("no size of %v is %s", picks, side)
		}
	}
	g.Limit = 2
	if picks := NextRound(g); len(picks) != 2 {
		t.Errorf("a limit of 2 gives %v", picks)
	}
}

func TestTheOnlyUsableSizeOfAZoneIsFound(t *testing.T) {
	g := sweep()
	g.Zones = ListZones(formulaset.Sizes{{SeqLen: [2]int{128, 1024}, Batch: [2]int{2, 16}}}, nil)
	g.Usable = func(s Size) bool { return s == Size{999, 7} }
	if picks := NextRound(g); len(picks) != 1 || !g.CanRunIn(g.Zones[0]) {
		t.Errorf("got %v", picks)
	}
	g.Usable = func(s Size) bool { return s.SeqLen < 500 }
	if g.CanRunIn(g.Zones[0]) {
		t.Error("a zone without a usable size is said to have one")
	}
}
