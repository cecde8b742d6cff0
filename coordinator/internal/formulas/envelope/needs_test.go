package envelope

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// jumpy needs up to 6 % more at single sizes.
var jumpy needs = func(l, b int) proto.Bytes {
	return (linear(l, b) / 1000 * proto.Bytes(1000+(l*l*31+b*17)%61)).RoundUp(proto.DefaultStep)
}

// replayOrScreen is replay, but a screened size seems to need 1 % less.
func (truth needs) replayOrScreen(l, b int, floor proto.Bytes, screen bool) (sizing.Evidence, bool, int64) {
	e, replayed, work := truth.replay(l, b, floor, screen)
	if screen {
		e.Boundary -= e.Boundary / 100
	}
	return e, replayed, work
}

func TestNeedsAreExactAndHaveEverySizeThatRan(t *testing.T) {
	swept := sweep([]int{100, 400, 900}, []int{1, 2, 8})
	for name, g := range map[string]Group{
		"every size replayed": {Find: jumpy.replayOrScreen, Events: 1},
		"a sample":            {Find: jumpy.replayOrScreen, Events: 1 << 17},
		"a costly sample":     {Find: jumpy.replayOrScreen, Events: 1 << 24},
		"a draft":             {Find: jumpy.replayOrScreen, Events: 1 << 17, Draft: true},
		"estimates":           {Find: jumpy.estimate},
	} {
		t.Run(name, func(t *testing.T) {
			g.Swept = swept
			g.Others = []Size{{SeqLen: 333, Batch: 5}, {SeqLen: 2000, Batch: 1}}
			ran := append(slices.Clone(swept), Size{SeqLen: 333, Batch: 5})
			var found []Size
			for _, f := range fitCaps(g) {
				found = append(found, checkNeeds(t, f, ran)...)
			}
			for _, at := range ran {
				if !slices.Contains(found, at) {
					t.Errorf("the needs lack %v, which was run", at)
				}
			}
			if others := len(found) - len(ran); others > mostNeeds {
				t.Errorf("got %d sizes that were not run, want at most %d", others, mostNeeds)
			}
		})
	}
}

// checkNeeds compares a formula's needs with jumpy, and returns their sizes.
func checkNeeds(t *testing.T, f Formula, ran []Size) (sizes []Size) {
	t.Helper()
	for _, pt := range f.Needs {
		want := jumpy(pt.SeqLen, pt.Batch)
		if pt.Evidence.Boundary != want || !f.Domain.Contains(pt.SeqLen, pt.Batch) {
			t.Errorf("%v in %v needs %s, want %s within the domain", pt.Size, f.Domain, pt.Evidence.Boundary, want)
		}
		if got := f.Bytes(pt.SeqLen, pt.Batch); got < want {
			t.Errorf("the formula gives %v a cap of %s, want at least %s", pt.Size, got, want)
		}
		sizes = append(sizes, pt.Size)
	}
	if !slices.ContainsFunc(sizes, func(at Size) bool { return !slices.Contains(ran, at) }) {
		t.Errorf("the needs of %v are %v, want a size that was not run", f.Domain, sizes)
	}
	return sizes
}

func TestNeedsHaveTheClosestSizeOfEachGap(t *testing.T) {
	spikes := map[int]proto.Bytes{150: 20 * mib, 4321: 300 * mib, 7003: 40 * mib}
	var truth needs = func(l, b int) proto.Bytes { return linear(l, b) + spikes[l] }
	g := Group{Swept: sweep([]int{100, 200, 5000, 8000}, []int{1}), Find: truth.replay, Events: 1, MaxPower: 1}
	var lengths []int
	for _, f := range fitCaps(g) {
		for _, pt := range f.Needs {
			lengths = append(lengths, pt.SeqLen)
		}
	}
	for length := range spikes {
		if !slices.Contains(lengths, length) {
			t.Errorf("the needs have the lengths %v, want %d among them", lengths, length)
		}
	}
	if len(lengths) != mostNeeds+len(g.Swept) {
		t.Errorf("got %d needs, want %d", len(lengths), mostNeeds+len(g.Swept))
	}
}
