package recording

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// These were recorded on a virtual GPU: Boltz-2 on one protein, and two jobs that sort their inputs.
func TestFixedOrdersGetNoMarginForOthers(t *testing.T) {
	for name, batches := range map[string]int{"boltz2": 0, "sentences": 7, "esm2": 6} {
		res := analyze(t, read(t, "testdata/virtual-"+name+".parquet"))
		if res.Cap > res.Least()/100*102 || res.Growth != nil || (res.Spread == nil) != (batches == 0) || batches > 0 && (!res.Spread.Sorted || res.Spread.Steps != batches) {
			t.Errorf("%s: boundary %s, cap %s, %q", name, res.Least(), res.Cap, res.Warnings)
		}
	}
}

func TestFewBatchesDoNotShowTheLargest(t *testing.T) {
	lengths := []int{300, 180, 520, 240, 410, 150, 460, 330}
	rec, _ := network{stacks: true}.run(lengths).record(t, "", allocator.Limit{})
	if res := analyze(t, rec); res.CapCaveat() == "" || res.Spread.Steps != 8 || res.Spread.LargerStepChance != 1000.0/1008 {
		t.Errorf("eight batches: %q", res.Warnings)
	}
	rec, _ = network{stacks: true}.run(slices.Concat(lengths[:3], []int{700, 700}, lengths[3:6], []int{700, 700, 700}, lengths[6:])).record(t, "", allocator.Limit{})
	if res := analyze(t, rec); res.CapCaveat() != "" || res.Spread.Orders == 0 {
		t.Errorf("with five of the maximum length: %q", res.Warnings)
	}
}

// GPT-2 on a virtual GPU, with an update for every three of eight batches. Its steps run
// different code, but they are no phases of one input.
func TestAccumulatedBatchesAreSteps(t *testing.T) {
	if res := analyze(t, read(t, "testdata/virtual-accumulation.parquet")); !res.MayMeetLargerStep() {
		t.Errorf("cap %s, %q", res.Cap, res.Warnings)
	}
}

func TestRandomSizesAreSeldomTakenForSorted(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, n := range []int{3, 4, 5, 6, 7, 8, 12, 100} {
		sorted := 0
		for range 1000 {
			sizes := make([]int64, n)
			for i := range sizes {
				sizes[i] = random.Int64()
			}
			if isSorted(sizes) {
				sorted++
			}
			if slices.Sort(sizes); isSorted(sizes) != (n >= 5) {
				t.Fatalf("%d sorted sizes: %t", n, isSorted(sizes))
			}
		}
		if sorted > 30 {
			t.Errorf("%d of 1000 random lists of %d sizes count as sorted", sorted, n)
		}
	}
}

// One tensor is replaced by a larger one in every step, either for a longer input or by torch.cat.
func TestReplacedTensorLeaksOnlyIfItOutgrowsTheInputs(t *testing.T) {
	for _, leaks := range []bool{false, true} {
		j := &job{}
		table := j.alloc(proto.MiB)
		for step := range proto.Bytes(20) {
			unit, size := (10+step)*proto.MiB, (10+step)*proto.MiB
			if leaks {
				size = (1 + step) * unit
			}
			larger := j.alloc(size)
			j.free(table)
			table = larger
			for _, block := range []uint64{j.alloc(3 * unit), j.alloc(4 * unit), j.alloc(5 * unit)} {
				j.free(block)
			}
		}
		rec, _ := j.record(t, "", allocator.Limit{})
		if g := analyze(t, rec).Growth; (g != nil) != leaks {
			t.Errorf("leaks %t: growth %v", leaks, g)
		}
	}
}
