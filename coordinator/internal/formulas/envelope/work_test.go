package envelope

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// withWork returns a group whose searches cost between one and three times some work, and the sum of what they did.
func withWork(g Group, least int64) (Group, *atomic.Int64) {
	find := g.Find
	spent := new(atomic.Int64)
	g.Find = func(l, b int, floor proto.Bytes, screen bool) (sizing.Evidence, bool, int64) {
		e, replayed, _ := find(l, b, floor, screen)
		work := least * int64(1+(l+b)%3)
		spent.Add(work)
		return e, replayed, work
	}
	return g, spent
}

func mentionsBudget(f Formula) bool { return strings.Contains(f.Notes[0], "budget of work was spent") }

func fitOnCores(g Group, cores int) []Formula {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
	return Fit(g)
}

func TestAFitStopsAtItsBudgetUnderEverySetting(t *testing.T) {
	const least = mostWork / 400
	for _, conf := range []string{"", "max_split_size_mb:64", "garbage_collection_threshold:0.6,max_split_size_mb:64"} {
		var scattered needs = func(l, b int) proto.Bytes { return linear(l, b) + proto.Bytes(l%7)*60*mib }
		swept := sweep([]int{100, 2000}, []int{1, 8})
		g := Group{Cell: withSettings(conf), Swept: swept, Find: scattered.replay, Events: 1 << 14, MaxPower: 1}
		if formulas := Fit(g); slices.ContainsFunc(formulas, mentionsBudget) {
			t.Errorf("%q: searches that cost nothing spent the budget", conf)
		}
		g, spent := withWork(g, least)
		formulas := fitOnCores(g, 1)
		if got := spent.Load(); got > mostWork*5/4 {
			t.Errorf("%q: the fit took %.2f budgets", conf, float64(got)/mostWork)
		}
		if !slices.ContainsFunc(formulas, mentionsBudget) {
			t.Errorf("%q: no formula says that the budget was spent", conf)
		}
		if lowest, _, sizes := compare(t, formulas, scattered); lowest < 0 || sizes != 1901*8 {
			t.Errorf("%q: %d sizes have a cap, at least %.3f above the boundary", conf, sizes, lowest)
		}
		if !reflect.DeepEqual(fitOnCores(g, 8), formulas) {
			t.Errorf("%q: eight cores give other formulas than one", conf)
		}
	}
}

func TestASampleThatWasCutShortCoversEverySizeOfESMFold(t *testing.T) {
	for _, chunk := range []int{0, 64} {
		truth := readBoundaries(t, "esmfold", chunk, 128)
		for _, least := range []int64{mostWork / 1000, mostWork / 100, mostWork} {
			g := Group{Swept: sweep([]int{128, 448, 768}, []int{1, 2, 3}), Find: truth.replay, Events: 80_000}
			g.Cell = proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold}, ChunkSize: chunk}
			g.Fixed = 8044 * mib
			g.MaxPower = 3
			g, _ = withWork(g, least)
			formulas := Fit(g)
			lowest, _, sizes := compare(t, formulas, truth)
			if lowest < 0 || sizes != 641*3 || !slices.ContainsFunc(formulas, mentionsBudget) {
				t.Errorf("chunk %d, work %d: %d sizes, at least %.4f above the boundary", chunk, least, sizes, lowest)
			}
		}
	}
}

// Under max_split_size_mb a whole sample would count as smooth, and get a margin of less than 1 %.
func TestAFewSizesGetTheMarginOfASparseSample(t *testing.T) {
	g := Group{Cell: withSettings("max_split_size_mb:64"), Swept: sweep([]int{100, 9000}, []int{2}), Events: 1 << 14}
	g.Find = linear.replay
	g.Fixed = 1000 * mib
	g, _ = withWork(g, mostWork)
	formulas := fitCaps(g)
	const want = 2 + fewestPoints + 1 // the swept sizes, the least sample, and one step of a climb
	if len(formulas) != 1 || formulas[0].Replays != want {
		t.Fatalf("%d formulas, the first from %d sizes; want one from %d", len(formulas), formulas[0].Replays, want)
	}
	if got := formulas[0].Bytes(5000, 2); got < linear(5000, 2)+2500*mib {
		t.Errorf("the cap is %s, want a quarter of the growing memory above %s", got, linear(5000, 2))
	}
}

func TestScreenedSizesKeepAMarginIfNoWorkIsLeftForTheirOtherScenarios(t *testing.T) {
	g := Group{Swept: sweep([]int{100, 130}, []int{1}), Events: 1000, MaxPower: 1, Draft: true}
	g.Find = func(l, b int, floor proto.Bytes, screen bool) (sizing.Evidence, bool, int64) {
		e, replayed, _ := linear.replay(l, b, floor, screen)
		if screen {
			return e, replayed, 0
		}
		return e, replayed, mostWork
	}
	formulas := fitCaps(g)
	if len(formulas) != 1 || formulas[0].Replays != 31 {
		t.Fatalf("%d formulas, the first from %d sizes; want one from 31", len(formulas), formulas[0].Replays)
	}
	if lowest, _, _ := compare(t, formulas, linear); lowest < 0.2 {
		t.Errorf("the cap lies %.3f above a boundary, want the margin of a sparse sample", lowest)
	}
}
