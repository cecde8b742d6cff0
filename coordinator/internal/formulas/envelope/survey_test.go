package envelope

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

func TestDomainsAreCutWhereTheBoundaryJumps(t *testing.T) {
	// With steps at these sizes, each of which is one of the cuts that are tried.
	for want, jumps := range map[string]func(l, b int) bool{
		"[{[10 42] [2 17]}]":                                  func(int, int) bool { return false },
		"[{[10 30] [2 17]} {[31 42] [2 17]}]":                 func(l, _ int) bool { return l > 30 },
		"[{[10 40] [2 17]} {[41 42] [2 17]}]":                 func(l, _ int) bool { return l > 40 },
		"[{[10 42] [2 8]} {[10 42] [9 17]}]":                  func(_, b int) bool { return b > 8 },
		"[{[10 20] [2 8]} {[21 42] [2 17]} {[10 20] [9 17]}]": func(l, b int) bool { return b > 8 && l <= 20 },
	} {
		var truth needs = func(l, b int) proto.Bytes { return linear(l, b) + map[bool]proto.Bytes{true: 900 * mib}[jumps(l, b)] }
		var domains []proto.Domain
		for _, f := range fitCaps(Group{Swept: sweep([]int{10, 42}, []int{2, 17}), Find: truth.replay, Events: 1, MaxPower: 1}) {
			domains = append(domains, f.Domain)
		}
		if got := fmt.Sprint(domains); got != want {
			t.Errorf("the domains are %s, want %s", got, want)
		}
	}
}

// A sample is replayed where all sizes would cost more than 2^28 events, or half that for ESMFold, and more than two
// samples. A long recording still gets 640 sizes, up to 2^31 events. Their neighbours then add a quarter.
func TestHowManySizesAreReplayed(t *testing.T) {
	protein := proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold}}
	chunked := protein
	chunked.ChunkSize = 64
	for i, c := range []struct {
		cell                           proto.Cell
		longest, batch, events, replay int
	}{
		{proto.Cell{}, 300, 1, 1 << 19, 300},
		{proto.Cell{}, 100, 9, 1 << 19, 800},
		{proto.Cell{}, 2000, 1, 1 << 19, 814},
		{proto.Cell{}, 2000, 1, 1 << 24, 162},
		{withSettings("garbage_collection_threshold:0.6"), 2000, 1, 1 << 14, 579},
		{withSettings("max_split_size_mb:64"), 64, 1, 1 << 16, 64},
		{withSettings("max_split_size_mb:64"), 100, 1, 1 << 16, 50},
		{protein, 128, 1, 1 << 16, 128},
		{protein, 129, 1, 1 << 16, 50},
		{chunked, 512, 1, 1 << 20, 512},
		{chunked, 513, 1, 1 << 20, 80},
	} {
		replays := 0
		for _, f := range fitCaps(Group{Cell: c.cell, Swept: sweep([]int{1, c.longest}, []int{min(2, c.batch), c.batch}), Find: linear.replay, Events: c.events, MaxPower: 1}) {
			replays += f.Replays
		}
		if replays != c.replay {
			t.Errorf("case %d: %d replays, want %d", i, replays, c.replay)
		}
	}
}

func TestARoughModelGetsASmallSample(t *testing.T) {
	rough := func(l, b int, floor proto.Bytes, screen bool) (sizing.Evidence, bool, int64) {
		e, replayed, work := linear.replay(l, b, floor, screen)
		e.Kind = sizing.Sparse
		return e, replayed, work
	}
	formulas := fitCaps(Group{Swept: sweep([]int{100, 400}, []int{2, 16}), Find: rough, Events: 1 << 15, MaxPower: 1})
	replays := 0
	for _, f := range formulas {
		replays += f.Replays
	}
	lowest, _, sizes := compare(t, formulas, linear)
	if replays > 2*fullSample || lowest < 0.05 || sizes != 301*15 {
		t.Errorf("%d replays give %d sizes a cap, at least %.3f above the boundary", replays, sizes, lowest)
	}
}

func TestASampleHasBothEndsOfSeveralBatchSizes(t *testing.T) {
	p := part{domain: proto.Domain{SeqLen: proto.Range{100, 900}, Batch: proto.Range{2, 14}}}
	newSurvey(Group{Find: linear.replay, Events: 1}).sample(&p, 32)
	var atEnds []int
	for _, pt := range p.points {
		if pt.SeqLen == 100 || pt.SeqLen == 900 {
			atEnds = append(atEnds, pt.Batch)
		}
	}
	sorted := slices.IsSortedFunc(p.points, func(a, b point) int { return 1000*(a.Batch-b.Batch) + a.SeqLen - b.SeqLen })
	if want := []int{2, 2, 6, 6, 10, 10, 14, 14}; len(p.points) != 32 || !sorted || !slices.Equal(atEnds, want) {
		t.Errorf("the sample is %v", p.points)
	}
}

func TestNotesAndMarginsSayHowAFormulaWasChecked(t *testing.T) {
	// kinds gives the lengths from 10 on these kinds of evidence.
	kinds := func(all ...sizing.Kind) Group {
		find := func(l, b int, _ proto.Bytes, _ bool) (sizing.Evidence, bool, int64) {
			e := sizing.Evidence{Boundary: linear(l, b), Kind: all[l-10], Outside: new(600 * mib)}
			return e, e.Kind == sizing.Predicted, 0
		}
		return Group{Swept: sweep([]int{10, 9 + len(all)}, []int{1}), Find: find}
	}
	var dip needs = func(l, _ int) proto.Bytes { return map[bool]proto.Bytes{true: 800 * mib, false: 1000 * mib}[l%2 == 0] }
	for _, c := range []struct {
		g             Group
		note, margins string
	}{
		{kinds(sizing.Measured, sizing.Measured), "all sizes of the domain were run", "[script]"},
		{kinds(sizing.Measured, sizing.Estimated, sizing.Measured), "no memory model covers", "[addresses fragmentation script]"},
		{kinds(sizing.Predicted, sizing.Predicted, sizing.Estimated, sizing.Measured), "by replay at 2 of 4 sizes", "[addresses fragmentation script]"},
		{kinds(sizing.Predicted, sizing.Predicted), "by replay at all sizes", "[addresses script]"},
		{Group{Swept: sweep([]int{10, 90}, []int{1}), Find: dip.replay}, "up to 29.2 % above; wastes up to 30 %", "[addresses script]"},
	} {
		c.g.Events, c.g.MaxPower = 1, 1
		s := newSurvey(c.g)
		f, context := s.fitCap(s.explore(s.findRange())[0], fit.EnvelopeOptions{MaxPower: 1, MeanWeight: meanWeight})
		rules := []string{}
		for _, m := range f.Margins {
			rules = append(rules, m.Rule)
		}
		notes := strings.Join(f.Notes, "; ")
		if !strings.Contains(notes, c.note) || fmt.Sprint(rules) != c.margins || context != 616*mib {
			t.Errorf("want %q and %s, got %q and %v, with a context of %s", c.note, c.margins, notes, rules, context)
		}
	}
}

func TestACubicTermIsFound(t *testing.T) {
	var cubic needs = func(l, _ int) proto.Bytes { return 1000*mib + proto.Bytes(l*l*l)*mib }
	if formulas := fitCaps(Group{Swept: sweep([]int{1, 40}, []int{1}), Find: cubic.replay, Events: 1}); len(formulas) != 1 || term(formulas[0], "BL3") < mib {
		t.Errorf("the formulas are %v", formulas)
	}
}

func TestSmallPartsLeaveTheirShareOfReplaysToOthers(t *testing.T) {
	parts := []part{{domain: proto.Domain{SeqLen: proto.Range{1, 900}, Batch: proto.Range{1, 1}}}, {domain: proto.Domain{SeqLen: proto.Range{1, 800}, Batch: proto.Range{2, 2}}},
		{domain: proto.Domain{SeqLen: proto.Range{1, 10}, Batch: proto.Range{3, 3}}}}
	s := newSurvey(Group{Find: linear.replay, Events: 1})
	s.sample(&parts[2], 4)
	if s.spend(parts, 106); len(parts[0].points) != 50 || len(parts[1].points) != 50 || len(parts[2].points) != 10 {
		t.Errorf("the parts have %d, %d and %d points", len(parts[0].points), len(parts[1].points), len(parts[2].points))
	}
}

func TestASampleIsCutOnlyIfBothHalvesKeepEnoughPoints(t *testing.T) {
	var jumps needs = func(l, b int) proto.Bytes { return linear(l, b) + proto.Bytes(l/5001)*9000*mib }
	for events, want := range map[int]int{1 << 23: 1, 1 << 16: 2} { // these allow 256 and 1024 replays
		if formulas := fitCaps(Group{Swept: sweep([]int{1, 10000}, []int{1}), Find: jumps.replay, Events: events, MaxPower: 1}); len(formulas) != want {
			t.Errorf("%d events: %d formulas, want %d", events, len(formulas), want)
		}
	}
}

func TestASampleClimbsToTheTopOfASpike(t *testing.T) {
	// One of the 128 sampled lengths is known to lie at the foot of the spike.
	var spike needs = func(l, b int) proto.Bytes {
		return linear(l, b) + map[int]proto.Bytes{500: 200, 501: 600, 502: 1200, 503: 2000}[l]*mib
	}
	g := Group{Swept: sweep([]int{1, 500, 9000}, []int{1}), Find: spike.replay, Events: 1 << 19, MaxPower: 1, Fixed: 1000 * mib}
	if least, _, _ := compare(t, Fit(g), spike); least < 0 {
		t.Errorf("the cap is %.3f below a boundary", -least)
	}
}

func TestASampleGetsHalfTheAllowanceOnlyIfItHoldsUp(t *testing.T) {
	for name, c := range map[string]struct {
		extraPercent func(i int) int64
		want         bool
	}{
		"even scatter":        {func(i int) int64 { return int64(i % 9) }, true},
		"no room for a spike": {func(int) int64 { return 0 }, false},
		"one size stands out": {func(i int) int64 { return int64(i%9 + map[int]int{200: 15}[i]) }, false},
	} {
		var p part
		for i := range 400 {
			need := linear(100+i, 1) / 100 * proto.Bytes(100+c.extraPercent(i))
			p.points = append(p.points, point{Size: Size{SeqLen: 100 + i, Batch: 1}, cap: need})
		}
		if got := p.holdsUp(fit.EnvelopeOptions{MaxPower: 1, MeanWeight: meanWeight}); got != c.want {
			t.Errorf("%s: holds up: %t", name, got)
		}
	}
}

// A formula whose sizes were all replayed has no allowance, so it must cover every scenario of each.
func TestNoScenarioIsSkippedWhereAllSizesAreReplayed(t *testing.T) {
	for _, draft := range []bool{false, true} {
		g := Group{Swept: sweep([]int{100, 130}, []int{1}), Events: 1000, MaxPower: 1, Draft: draft}
		var truth needs = func(l, b int) proto.Bytes { return linear(l, b) + map[int]proto.Bytes{117: 500 * mib}[l] }
		g.Find = func(l, b int, floor proto.Bytes, screen bool) (sizing.Evidence, bool, int64) {
			return map[bool]needs{true: linear, false: truth}[screen].replay(l, b, floor, screen)
		}
		if least, _, _ := compare(t, Fit(g), truth); least < 0 {
			t.Errorf("as a draft: %t; the cap is %.3f below a boundary", draft, -least)
		}
	}
}

// Every eighth length needs a quarter more, except in one corner. No single cut sets that corner apart.
func TestACornerThatNeedsLessGetsItsOwnFormula(t *testing.T) {
	corner := proto.Domain{SeqLen: proto.Range{175, 228}, Batch: proto.Range{7, 9}}
	var truth needs = func(l, b int) proto.Bytes {
		if l%8 == 0 && !corner.Contains(l, b) {
			return linear(l, b) * 5 / 4
		}
		return linear(l, b)
	}
	formulas := fitCaps(Group{Swept: sweep([]int{100, 228}, []int{2, 9}), Find: truth.replay, Events: 1, MaxPower: 1})
	if least, _, _ := compare(t, formulas, truth); least < 0 || len(formulas) != 3 {
		t.Errorf("%d formulas lie at least %.3f above the boundary, want 3 that are never below", len(formulas), least)
	}
	if got := capsOf(t, formulas)[Size{SeqLen: 200, Batch: 8}]; got > truth(200, 8)*105/100 {
		t.Errorf("the cap in the corner is %s, for a boundary of %s", got, truth(200, 8))
	}
}
