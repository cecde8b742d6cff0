package checkruns

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

func box(shortest, longest, smallest, largest int) proto.Domain {
	return proto.Domain{SeqLen: proto.Range{shortest, longest}, Batch: proto.Range{smallest, largest}}
}

var whole = formulaset.Sizes{box(128, 1024, 2, 16)}

func TestTwoRunsReachTheLongEndAndALargeBatch(t *testing.T) {
	for _, seed := range []string{"a", "b", "c", "d"} {
		g := sweep()
		g.Seed = seed
		g.Planned = 2
		g.Zones = ListFarEnds(whole, whole, Size{})
		picks := NextRound(g)
		if len(picks) != 2 || picks[0].SeqLen < 768 || picks[1].Batch < 8 {
			t.Errorf("seed %s gives %v", seed, picks)
		}
	}
}

func TestOnlyAnEndThatChecksDoNotReachGetsARun(t *testing.T) {
	zones := ListFarEnds(whole, whole, Size{SeqLen: 1024, Batch: 15})
	if len(zones) != 1 || zones[0].Sizes.Span() != box(128, 1024, 8, 16) {
		t.Errorf("got %+v", zones)
	}
}

func TestACornerThatHasNotRunGetsTheNearestSize(t *testing.T) {
	between := formulaset.Between([]Size{{SeqLen: 128, Batch: 2}, {SeqLen: 1024, Batch: 2}, {SeqLen: 128, Batch: 16}})
	g := sweep()
	g.Planned = 1
	g.Swept = append(g.Swept, Size{SeqLen: 1024, Batch: 16})
	g.Zones = append(ListCorners(whole.Without(between...), between), ListFarEnds(whole, between, Size{})...)
	if picks := NextRound(g); len(picks) != 1 || picks[0].Size != (Size{SeqLen: 1023, Batch: 16}) {
		t.Errorf("got %v", picks)
	}
}

func TestTheOnlyUsableSizeOfAZoneIsFound(t *testing.T) {
	g := sweep()
	g.Zones = ListFarEnds(whole, whole, Size{})
	g.Usable = func(s Size) bool { return s == Size{SeqLen: 999, Batch: 7} }
	if picks := NextRound(g); len(picks) != 1 {
		t.Errorf("got %v", picks)
	}
}

func TestAWideGuessIsHalvedOnceThePlannedRunsAreDone(t *testing.T) {
	sizes := proto.Domain{SeqLen: proto.Range{512, 4096}, Batch: proto.Range{1, 8}}
	wide, second, narrow := proto.Range{2897, 4095}, proto.Range{1025, 2047}, proto.Range{3947, 4095}
	inWide, inSecond := Size{SeqLen: 3497, Batch: 2}, Size{SeqLen: 1537, Batch: 2}
	for name, c := range map[string]struct {
		guessed []proto.Range
		runs    int
		want    []Size
	}{
		"a wide one":              {[]proto.Range{wide}, 9, []Size{inWide}},
		"a narrow one":            {[]proto.Range{narrow}, 9, nil},
		"none":                    {nil, 9, nil},
		"before the planned runs": {[]proto.Range{wide}, 8, nil},
		"with few runs left":      {[]proto.Range{wide}, 12, nil},
		"two in one round":        {[]proto.Range{wide, second}, 9, []Size{inWide, inSecond}},
		"two, with room for one":  {[]proto.Range{wide, second}, 11, []Size{inWide}},
	} {
		g := Group{Swept: []Size{{SeqLen: 512, Batch: 1}, {SeqLen: 4096, Batch: 8}}, Limit: 24, Planned: 9}
		g.Runs = make([]Run, c.runs)
		g.Usable = func(Size) bool { return true }
		g.Zones = g.ListGuessZones(c.guessed, sizes)
		var got []Size
		for _, pick := range NextRound(g) {
			if pick.Why == "where tensors are guessed" {
				got = append(got, pick.Size)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestGuessesLeaveARoundAfterAMissItsOtherRuns(t *testing.T) {
	g := Group{Swept: []Size{{SeqLen: 512, Batch: 1}, {SeqLen: 4096, Batch: 8}}, Limit: 24, Planned: 3}
	g.Runs = []Run{{Round: 1}, {Round: 1}, {Round: 1, Shortfall: 0.1}}
	sizes := proto.Domain{SeqLen: proto.Range{512, 4096}, Batch: proto.Range{1, 8}}

	if zones := g.ListGuessZones([]proto.Range{{2897, 4095}, {1025, 2047}}, sizes); len(zones) != 1 {
		t.Errorf("got %v, want only the widest", zones)
	}
}

func TestPredictionsThatAreFarTooHighGetRunsOnceThePlannedOnesAreDone(t *testing.T) {
	listHigh := func() []proto.Domain {
		return []proto.Domain{
			{SeqLen: proto.Range{96, 128}, Batch: proto.Range{1, 1}},
			{SeqLen: proto.Range{207, 255}, Batch: proto.Range{1, 1}},
		}
	}
	for name, c := range map[string]struct {
		runs      int
		isRefuted bool
		want      []int
	}{
		"before the planned runs":          {2, false, nil},
		"after them":                       {3, true, []int{96, 207}},
		"a refuted model's last run":       {8, true, []int{96}},
		"a refuted model has had its runs": {9, true, nil},
		"no run has refuted it yet":        {9, false, []int{96, 207}},
		"at the limit":                     {24, false, nil},
	} {
		g := Group{Swept: []Size{{SeqLen: 64, Batch: 1}, {SeqLen: 256, Batch: 1}}, Limit: 24, Planned: 3}
		g.Runs = make([]Run, c.runs)
		g.Usable = func(Size) bool { return true }
		g.Zones = g.ListHighZones(listHigh, c.isRefuted)

		var got []int
		for _, pick := range NextRound(g) {
			if pick.Why == whyHigh {
				got = append(got, pick.SeqLen)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
