package envelope

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

func box(shortest, longest, smallest, largest int) proto.Domain {
	return proto.Domain{SeqLen: proto.Range{shortest, longest}, Batch: proto.Range{smallest, largest}}
}

// sumVouched returns how many sizes lie in formulas that are vouched for as a whole.
func sumVouched(formulas []Formula, vouched formulaset.Sizes) (sizes int) {
	for _, f := range formulas {
		if vouched.Covers(f.Domain) {
			sizes += area(f.Domain)
		}
	}
	return sizes
}

func TestFormulasAreCutAtTheEdgeOfVouchedSizes(t *testing.T) {
	g := Group{Swept: sweep([]int{100, 500}, []int{1, 8}), Find: linear.replay, Events: 1 << 22, MaxPower: 1}
	g.Vouched = formulaset.Sizes{box(100, 400, 1, 2), box(100, 300, 1, 4), box(500, 500, 8, 8)}
	formulas := fitCaps(g)
	const vouchedSizes, allSizes = 2*301 + 2*201 + 1, 401 * 8
	if got := sumVouched(formulas, g.Vouched); got != vouchedSizes {
		t.Errorf("%d sizes have a formula that is vouched for, want %d", got, vouchedSizes)
	}
	if got := len(capsOf(t, formulas)); got != allSizes {
		t.Errorf("%d sizes have a formula, want %d", got, allSizes)
	}
}

func TestALongStaircaseLosesOnlyItsSmallestSteps(t *testing.T) {
	const steps = 48
	whole := Group{Swept: sweep([]int{10, 1000}, []int{1, steps}), Find: linear.replay, Events: 1 << 22, MaxPower: 1}
	vouched := whole
	holed := whole
	sizes := 0
	for batch := 1; batch <= steps; batch++ {
		longest := 1000 - 15*batch
		vouched.Vouched = append(vouched.Vouched, box(10, longest, 1, batch))
		holed.Holes = append(holed.Holes, box(longest+1, 1<<30, batch, 1<<30))
		sizes += longest - 9
	}
	formulas := fitCaps(vouched)
	if got := sumVouched(formulas, vouched.Vouched); got < sizes*85/100 || len(formulas) > 2*mostFormulas {
		t.Errorf("%d formulas vouch for %d sizes, want at most 24 for most of %d", len(formulas), got, sizes)
	}
	left := holed.Range()
	if got := int(left.Count()); got < sizes*90/100 || len(left) > mostFormulas {
		t.Errorf("the holes leave %d sizes in %d boxes, want most of %d in at most 12", got, len(left), sizes)
	}
	if got := left.Without(holed.Holes...).Count(); got != left.Count() {
		t.Errorf("%.0f sizes of the range lie outside the holes, want all %.0f", got, left.Count())
	}
}

func drawBox(t *rapid.T) proto.Domain {
	length := rapid.IntRange(1, 40).Draw(t, "length")
	batch := rapid.IntRange(1, 20).Draw(t, "batch")
	longest := rapid.IntRange(length, 40).Draw(t, "longest")
	return box(length, longest, batch, rapid.IntRange(batch, 20).Draw(t, "largest"))
}

func TestCutsKeepEverySizeOnceWhateverTheOrderOfTheBoxes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := Group{Swept: sweep([]int{3, 38}, []int{1, 18}), Find: linear.replay}
		g.Holes = rapid.SliceOfN(rapid.Custom(drawBox), 0, 4).Draw(t, "holes")
		vouched := formulaset.Sizes(rapid.SliceOfN(rapid.Custom(drawBox), 0, 40).Draw(t, "vouched"))
		whole := g.Range()
		boxes := cutAtEdge(whole, vouched)
		isSameSizes := boxes.Count() == whole.Count() && len(whole.Without(boxes...)) == 0
		if !isSameSizes || len(boxes) > len(whole)+mostFormulas {
			t.Fatalf("got %v, want the sizes of %v in at most 12 more boxes", boxes, whole)
		}
		slices.Reverse(g.Holes)
		slices.Reverse(vouched)
		if again := cutAtEdge(g.Range(), vouched); !reflect.DeepEqual(again, boxes) {
			t.Fatalf("in reverse order the boxes are %v, want %v", again, boxes)
		}
	})
}
