package envelope

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// inSteps is a job whose boundary jumps, so that each range of lengths has other best pieces.
var inSteps needs = func(l, b int) proto.Bytes {
	return 1000*mib + proto.Bytes(l*l*b/97/128*128)*mib + proto.Bytes(l*l%7)*8*mib
}

// refit returns the caps of a job that was swept up to a length, while some others are in service.
func refit(truth needs, longest int, served []Formula) formulaset.Set {
	g := Group{Swept: sweep([]int{100, longest}, []int{1}), Find: truth.replay, Events: 1, Served: setOf(served)}
	return setOf(fitCaps(g))
}

func setOf(formulas []Formula) formulaset.Set {
	return lists.Map(formulas, func(f Formula) proto.Coefficients { return f.Coefficients })
}

func formulasOf(set formulaset.Set) []Formula {
	return lists.Map(set, func(c proto.Coefficients) Formula { return Formula{Coefficients: c} })
}

// findRise returns the most by which a successor lies above a formula.
func findRise(served, successor formulaset.Set) (most proto.Bytes) {
	for _, piece := range served {
		most = max(most, formulaset.Lack(piece, successor))
	}
	return most
}

// wantEnough checks that each length up to the longest is in one piece, which covers the job.
func wantEnough(t *testing.T, set formulaset.Set, truth needs, longest int) {
	t.Helper()
	for length := 100; length <= longest; length++ {
		pieces := lists.Keep(set, func(c proto.Coefficients) bool { return c.Domain.Contains(length, 1) })
		if len(pieces) != 1 || pieces[0].Bytes(length, 1) < truth(length, 1)*101/100 {
			t.Fatalf("length %d needs %s, and has the pieces %v", length, truth(length, 1), pieces)
		}
	}
}

func TestAWiderSweepRaisesNoSize(t *testing.T) {
	served := refit(inSteps, 300, nil)
	if findRise(served, refit(inSteps, 500, nil)) == 0 {
		t.Fatal("a fit from nothing is no higher, so this job tests nothing")
	}
	for _, longest := range []int{500, 520, 900} {
		successor := refit(inSteps, longest, formulasOf(served))
		if rise := findRise(served, successor); rise > 0 {
			t.Errorf("a sweep up to %d raises the formula by %s", longest, rise)
		}
		wantEnough(t, successor, inSteps, longest)
		served = successor
	}
}

func TestAServedPieceGoesOnceASizeNeedsMore(t *testing.T) {
	served := formulasOf(refit(inSteps, 300, nil))
	var withSpike needs = func(l, b int) proto.Bytes {
		if l == 211 {
			return inSteps(l, b) + 200*mib
		}
		return inSteps(l, b)
	}
	wantEnough(t, refit(withSpike, 500, served), withSpike, 500)
}

func TestAWastefulPieceStaysOnlyWhereItIsLower(t *testing.T) {
	steep := Formula{Coefficients: proto.Coefficients{Target: proto.TargetCap,
		Domain: proto.Domain{SeqLen: proto.Range{100, 900}, Batch: proto.Range{1, 1}},
		Terms:  []proto.Term{constant("fixed", 0), {Name: "BL", Value: float64(11*mib + mib/4)}}}}
	var dip needs = func(l, b int) proto.Bytes {
		if l < 104 {
			return 500 * mib
		}
		return linear(l, b)
	}
	successor := refit(dip, 900, []Formula{steep})
	if rise := findRise(setOf([]Formula{steep}), successor); rise > 0 {
		t.Errorf("the formula rose by %s", rise)
	}
	if last := successor[len(successor)-1].Bytes(900, 1); last > linear(900, 1)*110/100 {
		t.Errorf("length 900 needs %s, and still gets %s", linear(900, 1), last)
	}
	wantEnough(t, successor, dip, 900)
}

func TestPiecesDoNotPileUp(t *testing.T) {
	var served []Formula
	for length := 100; length <= 160; length++ {
		alone := Group{Swept: []Size{{length, 1}}, Find: inSteps.replay, Events: 1}
		served = append(served, fitCaps(alone)...)
	}
	successor := refit(inSteps, 160, served)
	if len(successor) > 48 {
		t.Errorf("%d pieces have a successor of %d", len(served), len(successor))
	}
	wantEnough(t, successor, inSteps, 160)
}
