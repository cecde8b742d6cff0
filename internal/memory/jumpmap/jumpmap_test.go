package jumpmap

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// byTokens is a job that switches above 400 tokens. The jump is located at batch 2 and 4.
var byTokens = Map{Sides: [][]Size{
	{{50, 2}, {200, 2}, {50, 4}, {100, 4}},
	{{201, 2}, {300, 2}, {101, 4}, {300, 4}},
}}

func TestAJumpHoldsOnlyWhereItWasFound(t *testing.T) {
	want := []proto.Jump{
		{SeqLen: proto.Range{200, 201}, Batch: proto.Range{2, 2}},
		{SeqLen: proto.Range{100, 101}, Batch: proto.Range{4, 4}},
	}
	if got := byTokens.List(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if gap := byTokens.GapAt(0, 3); gap != (Gap{100, 201}) {
		t.Errorf("at batch 3, the gap is %+v", gap)
	}
}

func TestTheCornersOfAMapHaveItsRegions(t *testing.T) {
	corners := Map{Sides: [][]Size{{{50, 2}, {200, 2}, {100, 4}}, {{201, 2}, {101, 4}, {300, 4}}}}
	if got := byTokens.Corners(); !slices.Equal(got, corners.Recorded()) {
		t.Errorf("the corners are %v", got)
	}
	if got := corners.Regions(); !slices.Equal(got, byTokens.Regions()) {
		t.Errorf("their regions are %+v", got)
	}
}

func TestTwoRunsLocateAJumpAtAllBatchSizes(t *testing.T) {
	m := Map{Sides: [][]Size{{{50, 1}, {128, 16}}, {{129, 1}, {300, 16}}}}
	want := []proto.Jump{{SeqLen: proto.Range{128, 129}, Batch: proto.Range{1, 16}}}
	if got := m.List(); !reflect.DeepEqual(got, want) || len(m.Regions()) != 2 {
		t.Errorf("got %+v, in the regions %+v", got, m.Regions())
	}
	if edges := m.Edges(); !slices.Equal(edges, []Size{{128, 16}, {129, 1}}) {
		t.Errorf("its edges are %v", edges)
	}
}

func TestEachSizeIsInOneRegionThatHasItsTrueSide(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		thresholds := []int{20 + random.IntN(40), 80 + random.IntN(60)}
		sideOf := func(s Size) int {
			side, _ := slices.BinarySearch(thresholds, s.SeqLen*s.Batch)
			return side
		}
		m := Map{Sides: [][]Size{{{5, 1}}, {{35, 2}}, {{40, 6}}}}
		for range random.IntN(20) {
			s := Size{5 + random.IntN(36), 1 + random.IntN(6)}
			m.Sides[sideOf(s)] = append(m.Sides[sideOf(s)], s)
		}
		regions := m.Regions()
		for i := range 36 * 6 {
			s := Size{5 + i%36, 1 + i/36}
			isElsewhere := func(r Region) bool { return !r.Contains(s.SeqLen, s.Batch) }
			found := slices.DeleteFunc(slices.Clone(regions), isElsewhere)
			if len(found) != 1 || found[0].First > sideOf(s) || found[0].Last < sideOf(s) {
				t.Fatalf("%v is on side %d of %v, and in the regions %+v", s, sideOf(s), m.Sides, found)
			}
		}
	}
}

func TestDamagedMapsAreRefused(t *testing.T) {
	for name, m := range map[string]Map{
		"an empty side":    {Sides: [][]Size{{{1, 1}}, {}}},
		"no length":        {Sides: [][]Size{{{0, 1}}}},
		"out of order":     {Sides: [][]Size{{{200, 1}}, {{100, 1}}}},
		"two paddings":     {Sides: [][]Size{{{1, 1}}}, Padding: Padding{Multiple: 8, PowerOfTwo: true}},
		"a negative step":  {Sides: [][]Size{{{1, 1}}}, Padding: Padding{Multiple: -8, PowerOfTwo: true}},
		"an offset alone":  {Sides: [][]Size{{{1, 1}}}, Padding: Padding{Offset: 1}},
		"a distant offset": {Sides: [][]Size{{{1, 1}}}, Padding: Padding{Multiple: 8, Offset: -100}},
	} {
		if m.Validate() == nil {
			t.Errorf("a map with %s is accepted", name)
		}
	}
	if err := byTokens.Validate(); err != nil {
		t.Error(err)
	}
}

func TestOnlyARunBetweenKnownSizesOfItsSideIsAFairTest(t *testing.T) {
	m := Map{Sides: [][]Size{{{100, 1}, {120, 1}, {128, 1}}, {{129, 1}, {200, 1}}}}
	if m.IsFairTest(Size{120, 1}, []Size{{100, 1}, {200, 1}}) {
		t.Error("a run before the search counts as a test")
	}
	if !m.IsFairTest(Size{120, 1}, []Size{{100, 1}, {128, 1}, {200, 1}}) {
		t.Error("a run after the search does not count")
	}
}

func TestSteps(t *testing.T) {
	lengths := proto.Range{100, 400}
	for _, c := range []struct {
		Padding
		starts, tests []int
	}{
		{Padding{}, nil, nil},
		{Padding{Multiple: 64}, []int{129, 193, 257, 321, 385}, []int{320, 192}},
		{Padding{Multiple: 128, Offset: 1}, []int{128, 256, 384}, []int{383, 127}},
		{Padding{PowerOfTwo: true, Offset: -1}, []int{130, 258}, []int{257, 129}},
	} {
		starts := c.ListSteps(lengths, 10)
		tests := c.ListTestSteps(lengths)
		if !slices.Equal(starts, c.starts) || !slices.Equal(tests, c.tests) {
			t.Errorf("%+v has steps from %v, and is tested after %v", c.Padding, starts, tests)
		}
	}
}
