package envelope

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

func TestEstimatesLieBetweenTheSweptCells(t *testing.T) {
	square := func(l, b int) proto.Bytes { return 1000*mib + proto.Bytes(l*l*b)*mib }
	swept := rowsOf(slices.Concat(sweep(square, []int{10, 30}, []int{1, 2, 6}), sweep(square, []int{20, 30}, []int{3}), sweep(square, []int{40}, []int{8})))
	for at, want := range map[size]proto.Bytes{
		{10, 2}: 1200, {20, 2}: 1800, // exact for any one power of the length
		{30, 4}: 4600, {30, 5}: 5500, // and between two batch sizes
		{10, 3}: 1300, // its own row starts higher, so the neighbouring rows are better
		{5, 2}:  1200, {35, 2}: 13800,
	} {
		if got := swept.estimate(at, 1000*mib); got < want*mib-1 || got > want*mib+1 {
			t.Errorf("%v: %s, want %d MiB", at, got, want)
		}
	}
	if got := rowsOf(sweep(square, []int{10}, []int{1, 3})).estimate(size{10, 2}, 0); got != 1300*mib {
		t.Errorf("batch 1 lowers the estimate for batch 2 to %s", got)
	}
}

func TestDomainsAreCutWhereTheBoundaryJumps(t *testing.T) {
	// With steps at these sizes, each of which is one of the cuts that are tried.
	for want, jumps := range map[string]func(l, b int) bool{
		"[{[10 42] [2 17]}]":                                  func(int, int) bool { return false },
		"[{[10 30] [2 17]} {[31 42] [2 17]}]":                 func(l, _ int) bool { return l > 30 },
		"[{[10 40] [2 17]} {[41 42] [2 17]}]":                 func(l, _ int) bool { return l > 40 },
		"[{[10 42] [2 8]} {[10 42] [9 17]}]":                  func(_, b int) bool { return b > 8 },
		"[{[10 42] [2 8]} {[10 20] [9 17]} {[21 42] [9 17]}]": func(l, b int) bool { return b > 8 && l <= 20 },
	} {
		truth := func(l, b int) proto.Bytes { return linear(l, b) + map[bool]proto.Bytes{true: 900 * mib}[jumps(l, b)] }
		var domains []proto.Domain
		for _, f := range Fit(Group{Swept: sweep(truth, []int{10, 42}, []int{2, 17}), Replay: truth, Events: 1, MaxPower: 1}) {
			domains = append(domains, f.Domain)
		}
		if got := fmt.Sprint(domains); got != want {
			t.Errorf("the domains are %s, want %s", got, want)
		}
	}
}

// The budget is 2^26 events. A sample is replayed where all sizes would cost more than twice what is left of it.
func TestHowManySizesAreReplayed(t *testing.T) {
	protein := proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold}}
	chunked := protein
	chunked.ChunkSize = 64
	for i, c := range []struct {
		cell                           proto.Cell
		longest, batch, events, replay int
	}{
		{proto.Cell{}, 206, 1, 1 << 19, 206},
		{proto.Cell{}, 207, 1, 1 << 19, 128},
		{proto.Cell{}, 100, 9, 1 << 19, 128},
		{withSettings("garbage_collection_threshold:0.6"), 2000, 1, 1 << 14, 455},
		{withSettings("max_split_size_mb:64"), 64, 1, 1 << 16, 64},
		{withSettings("max_split_size_mb:64"), 100, 1, 1 << 16, 50},
		{protein, 128, 1, 1 << 16, 128},
		{protein, 129, 1, 1 << 16, 50},
		{chunked, 512, 1, 1 << 20, 512},
		{chunked, 513, 1, 1 << 20, 64},
	} {
		replays := 0
		for _, f := range Fit(Group{Cell: c.cell, Swept: sweep(linear, []int{1, c.longest}, []int{min(2, c.batch), c.batch}), Replay: linear, Events: c.events, MaxPower: 1}) {
			replays += f.Replays
		}
		if replays != c.replay {
			t.Errorf("case %d: %d replays, want %d", i, replays, c.replay)
		}
	}
}

func TestASampleHasBothEndsOfSeveralBatchSizes(t *testing.T) {
	p := part{domain: proto.Domain{SeqLen: proto.Range{100, 900}, Batch: proto.Range{2, 14}}}
	newSurvey(Group{Replay: linear}).sample(&p, 32)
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
	upTo11 := func(l, b int) proto.Bytes { return linear(l, b) * proto.Bytes(min(1, 11/l)) }
	dip := func(l, _ int) proto.Bytes { return map[bool]proto.Bytes{true: 800 * mib, false: 1000 * mib}[l%2 == 0] }
	outside := 700 * mib
	for _, c := range []struct {
		truth, replay Replay
		longest       int
		note, margins string
	}{
		{linear, nil, 11, "all sizes of the domain were run", "[script]"},
		{linear, nil, 13, "no memory model covers", "[between-swept-cells fragmentation script]"},
		{linear, upTo11, 13, "by replay at 2 of 4 sizes", "[between-swept-cells fragmentation script]"},
		{linear, linear, 13, "by replay at all sizes", "[addresses script]"},
		{dip, dip, 90, "at most 29.2 % above; wastes up to 30 %", "[addresses script]"},
	} {
		formulas := Fit(Group{Swept: sweep(c.truth, []int{10, c.longest}, []int{1}), Replay: c.replay, Events: 1, MaxPower: 1, Outside: &outside})
		f, rules := formulas[0], []string{}
		for _, m := range f.Margins {
			rules = append(rules, m.Rule)
		}
		notes := strings.Join(f.Notes, "; ")
		if context := term(formulas[len(formulas)-1], "context"); !strings.Contains(notes, c.note) || fmt.Sprint(rules) != c.margins || context != 716*mib {
			t.Errorf("want %q and %s, got %q and %v, with a context of %s", c.note, c.margins, notes, rules, context)
		}
	}
}

func TestACubicTermIsFound(t *testing.T) {
	cubic := func(l, _ int) proto.Bytes { return 1000*mib + proto.Bytes(l*l*l)*mib }
	if formulas := Fit(Group{Swept: sweep(cubic, []int{1, 40}, []int{1}), Replay: cubic, Events: 1}); len(formulas) != 1 || term(formulas[0], "BL3") < mib {
		t.Errorf("the formulas are %v", formulas)
	}
}

func TestAFailedCapIsOneStepTooLow(t *testing.T) {
	// The size needs at least 3002 MiB, to which come 24 MiB for addresses and 1 %.
	g := Group{Swept: sweep(linear, []int{100}, []int{1}), Failed: []Cell{{100, 1, 3000 * mib}}, Replay: linear}
	if got := Fit(g)[0].Bytes(100, 1).RoundDown(mib); got != 3058*mib {
		t.Errorf("the cap is %s", got)
	}
}

func TestSmallPartsLeaveTheirShareOfReplaysToOthers(t *testing.T) {
	parts := []part{{domain: proto.Domain{SeqLen: proto.Range{1, 900}, Batch: proto.Range{1, 1}}}, {domain: proto.Domain{SeqLen: proto.Range{1, 800}, Batch: proto.Range{2, 2}}},
		{domain: proto.Domain{SeqLen: proto.Range{1, 10}, Batch: proto.Range{3, 3}}}}
	s := newSurvey(Group{Replay: linear})
	s.sample(&parts[2], 4)
	if s.spend(parts, 106); len(parts[0].points) != 50 || len(parts[1].points) != 50 || len(parts[2].points) != 10 {
		t.Errorf("the parts have %d, %d and %d points", len(parts[0].points), len(parts[1].points), len(parts[2].points))
	}
}

func TestASampleIsCutOnlyIfBothHalvesKeepEnoughPoints(t *testing.T) {
	jumps := func(l, b int) proto.Bytes { return linear(l, b) + proto.Bytes(l/5001)*9000*mib }
	for events, want := range map[int]int{1 << 18: 1, 1 << 16: 2} { // these allow 256 and 1024 replays
		if formulas := Fit(Group{Swept: sweep(jumps, []int{1, 10000}, []int{1}), Replay: jumps, Events: events, MaxPower: 1}); len(formulas) != want {
			t.Errorf("%d events: %d formulas, want %d", events, len(formulas), want)
		}
	}
}
