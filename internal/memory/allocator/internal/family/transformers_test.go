package family

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// heldTensors returns the sizes of a job that holds all its tensors until it ends.
type heldTensors func(length, batch int) []int64

const heldWeights = 200 << 20

func padTo(length, multiple int) int { return (length + multiple - 1) / multiple * multiple }

func (job heldTensors) record(length, batch int) (events []Event) {
	for i, size := range append([]int64{heldWeights}, job(length, batch)...) {
		events = append(events, Event{Action: caching.Alloc, Addr: uint64(i+1) << 40, Size: size})
	}
	for _, e := range slices.Backward(slices.Clone(events)) {
		for _, e.Action = range []caching.Action{caching.FreeRequested, caching.FreeCompleted} {
			events = append(events, e)
		}
	}
	return events
}

// fit returns the job's model as a fleet reads it from its store.
func (job heldTensors) fit(t *testing.T, cells [][2]int) *Family {
	t.Helper()
	var recordings []Recording
	for _, c := range cells {
		recordings = append(recordings, Recording{SeqLen: c[0], Batch: c[1], Events: job.record(c[0], c[1])})
	}
	built, err := new(Family).WithRecordings(recordings, nil)
	if err == nil {
		built, err = built.WithJumps(recordings, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(built)
	if err != nil {
		t.Fatal(err)
	}
	stored := new(Family)
	if err := json.Unmarshal(text, stored); err != nil {
		t.Fatal(err)
	}
	return stored
}

// listPredicted returns the tensors of each scenario, without the weights.
func listPredicted(t *testing.T, f *Family, length, batch int) (scenarios [][]int64) {
	t.Helper()
	for program, err := range f.Scenarios(length, batch, 0) {
		if err != nil {
			t.Fatal(err)
		}
		_, sizes := caching.ShapeOf(program)
		scenarios = append(scenarios, slices.DeleteFunc(sizes, func(size int64) bool { return size == 0 })[1:])
	}
	return scenarios
}

func (job heldTensors) wantOnlyScenario(t *testing.T, f *Family, length, batch int) {
	t.Helper()
	got := listPredicted(t, f, length, batch)
	if want := job(length, batch); len(got) != 1 || !slices.Equal(got[0], want) {
		t.Fatalf("length %d at batch %d: got %v, want only %v", length, batch, got, want)
	}
}

// sweptAndTested has round lengths at two batch sizes, and what test runs add.
func sweptAndTested() [][2]int {
	return [][2]int{
		{512, 2}, {1024, 2}, {2048, 2}, {4096, 2}, {512, 8}, {1024, 8}, {2048, 8}, {4096, 8},
		{2049, 2}, {4095, 2}, {4096, 5}, {725, 4}, {617, 3}, {3592, 3}, {1108, 5}, {2905, 7}, {1705, 6},
	}
}

func copiesItsMask(length, batch int) []int64 {
	sizes := []int64{int64(batch * length << 13), int64(4 * batch * length * length)}
	if length%8 != 0 {
		sizes = append(sizes, int64(4*batch*length*padTo(length, 8)))
	}
	return sizes
}

func TestProductsOfDimensionsArePredictedToTheByte(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		return []int64{
			int64(16 * length * padTo(length, 8)),                      // a mask with aligned rows
			int64(32 * batch * padTo(length, 128) * (384 + length/16)), // local and global attention
			int64(12 * batch * length * (length/16 + 1)),               // with a token for the rest
		}
	})
	f := job.fit(t, sweptAndTested())
	for length := 512; length <= 4096; length += 7 {
		job.wantOnlyScenario(t, f, length, 6)
	}
}

func TestThePaddingItselfIsPredictedToTheByte(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		sizes := []int64{int64(batch * length << 12)}
		if lacking := padTo(length, 512) - length; lacking > 0 {
			sizes = append(sizes, int64(3072*batch*lacking))
		}
		return sizes
	})
	f := job.fit(t, sweptAndTested())
	for length := 1027; length < 4096; length += 34 {
		job.wantOnlyScenario(t, f, length, 4)
	}
}

func TestOnlyTheSamplesOfOtherVariantsAreOutvoted(t *testing.T) {
	sample := func(lengths []int, sizeAt func(int) int) (s samples) {
		for _, length := range lengths {
			s.cells = append(s.cells, cell{length, 2, 0})
			s.sizes = append(s.sizes, int64(sizeAt(length)))
		}
		return s
	}
	fits := func(s samples, own []cell) bool {
		e := &estimator{piece: &piece{own: own}, monomials: basis(3, false)}
		_, _, isFound := e.fitAgreeing(sizeFit{samples: s}, newKnownShapes(jumps.Padding{}))
		return isFound
	}
	s := sample([]int{256, 374, 481, 512, 1025, 1449}, func(length int) int { return 16 * (length + 1) })
	s.sizes[4] = 131_200_000
	if !fits(s, s.cells[:2]) {
		t.Error("one wrong match leaves a tensor without a formula")
	}
	if fits(s, s.cells) {
		t.Error("a variant's own sample is dropped")
	}
	s = sample([]int{96, 192, 384, 768, 131, 533, 701}, func(length int) int { return 1024 * padTo(length, 96) })
	if fits(s, s.cells[:4]) {
		t.Error("round lengths hide a padding")
	}
}

func TestAVariantEndsWhereTheJobHasRunWithoutItsTensors(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		sizes := []int64{int64(batch * length << 14)}
		if length == 512 {
			sizes = append(sizes, int64(batch<<20))
		}
		if length%512 != 0 {
			sizes = append([]int64{1024, 2048}, sizes...)
		}
		return sizes
	})
	f := job.fit(t, [][2]int{{512, 2}, {512, 8}, {513, 2}, {1024, 2}, {1025, 4}, {4095, 2}, {4096, 2}, {4096, 8}})
	for _, sizes := range listPredicted(t, f, 2000, 2) {
		if largest := slices.Max(sizes); largest != 2*2000<<14 {
			t.Errorf("length 2000 gets a tensor of %d bytes", largest)
		}
	}
}

func TestALengthGetsTheVariantsOfEachDivisorThatTheRunsAllow(t *testing.T) {
	job := heldTensors(copiesItsMask)
	f := job.fit(t, sweptAndTested())
	for _, length := range []int{1001, 1002, 1004, 1008, 3000} {
		job.wantOnlyScenario(t, f, length, 4)
	}
	if want := (Foresight{Peaks: true, Boundaries: true, MostBoundaries: true, Falls: true}); f.Foresight() != want {
		t.Errorf("its foresight is %+v", f.Foresight())
	}

	// With only odd and very round lengths, any even one may do either.
	isTelling := func(c [2]int) bool { return c[0] == 3592 || c[0] == 1108 }
	f = job.fit(t, slices.DeleteFunc(sweptAndTested(), isTelling))
	for _, length := range []int{1002, 3000} {
		if scenarios := listPredicted(t, f, length, 4); len(scenarios) != 2 {
			t.Errorf("length %d gets %v", length, scenarios)
		}
	}
}

func TestBatchesOfOneShowTheRuleOfVariantsThatLargerOnesShare(t *testing.T) {
	job := heldTensors(copiesItsMask)
	// The larger batches alone look like a switch between the lengths 88 and 100.
	f := job.fit(t, [][2]int{{76, 1}, {77, 1}, {79, 1}, {80, 1}, {88, 7}, {97, 1}, {100, 1}, {100, 4}, {100, 16}})
	hasCopy := func(tensors []int64) bool { return len(tensors) == len(job(82, 14)) }
	if scenarios := listPredicted(t, f, 82, 14); !slices.ContainsFunc(scenarios, hasCopy) {
		t.Errorf("none of %v has the copy", scenarios)
	}
}

func TestAVariantMayFollowTheDivisorsOfThePaddedLength(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		padded := padTo(length, 8)
		sizes := []int64{int64(batch * padded << 23)}
		if padded%16 == 0 {
			sizes = append(sizes, int64(batch*padded<<16))
		}
		return sizes
	})
	// The lengths as they came allow another rule: a switch after 152, and multiples of 32.
	f := job.fit(t, [][2]int{
		{64, 1}, {128, 1}, {129, 1}, {150, 1}, {151, 1}, {152, 1}, {153, 1}, {155, 1}, {160, 1}, {255, 1}, {256, 1},
	})
	want := job(139, 1)
	scenarios := listPredicted(t, f, 139, 1)
	if !slices.ContainsFunc(scenarios, func(got []int64) bool { return slices.Equal(got, want) }) {
		t.Errorf("got %v, and none is %v", scenarios, want)
	}
}

func TestAModelDoesNotForeseeACopyThatFollowsNoRule(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		sizes := []int64{int64(batch * length << 14)}
		if slices.Contains([]int{725, 2049, 2905}, length) {
			sizes = append(sizes, int64(batch*length<<15))
		}
		return sizes
	})
	if foresight := job.fit(t, sweptAndTested()).Foresight(); foresight != (Foresight{}) {
		t.Errorf("its foresight is %+v", foresight)
	}
}

func TestASwitchToManyMoreOperationsIsNoLoop(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		if length <= 704 {
			return []int64{int64(batch * length << 14)}
		}
		return slices.Repeat([]int64{int64(batch * padTo(length, 64) << 13)}, 9)
	})
	f := job.fit(t, sweptAndTested())
	if count := f.Jumps().Count(); count != 1 {
		t.Errorf("it has %d jumps: %v", count, f.Jumps())
	}
	job.wantOnlyScenario(t, f, 2500, 4)
}

func TestAGuessedTensorIsInDoubtOnlyWhereItWasNotRecorded(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		return []int64{int64(1+length*length%7) << 21, 1024, 2048, int64(batch * length << 16)}
	})
	f := job.fit(t, sweptAndTested())
	if between := f.GuessesAt(700, 3); between.WideDoubt < 1<<20 {
		t.Errorf("between the runs: %+v", between)
	}
	if recorded := f.GuessesAt(725, 4); recorded.Doubt != 0 {
		t.Errorf("at a run: %+v", recorded)
	}
	if exact := heldTensors(copiesItsMask).fit(t, sweptAndTested()).GuessesAt(700, 3); exact.Doubt != 0 {
		t.Errorf("for exact tensors: %+v", exact)
	}
}

func TestAGuessedTensorWithABatchDimensionIsKnownFromOtherBatchSizes(t *testing.T) {
	// By its tokens, length 66 at batch 2 lies beside length 128 at batch 1, which needs a third less.
	job := heldTensors(func(length, batch int) []int64 {
		return []int64{int64(batch * max(3*128, 4*length) << 16), int64(batch * length << 13)}
	})
	f := job.fit(t, [][2]int{{65, 1}, {80, 1}, {90, 1}, {127, 1}, {128, 1}, {128, 2}, {128, 3}, {128, 4}})
	for _, size := range [][2]int{{66, 2}, {73, 4}, {90, 3}} {
		want := job(size[0], size[1])
		scenarios := listPredicted(t, f, size[0], size[1])
		if !slices.ContainsFunc(scenarios, func(got []int64) bool { return slices.Equal(got, want) }) {
			t.Errorf("%v gets %v, and none is %v", size, scenarios, want)
		}
	}
}

func TestASeriesTakesTheVariantOfEachInputAndKeepsTheWeights(t *testing.T) {
	f := heldTensors(copiesItsMask).fit(t, sweptAndTested())
	result, err := f.Series(2, 0).Replay([]int{1024, 3001, 2000}, SeriesOptions{})
	if err != nil {
		t.Fatal(err)
	}
	want := int64(heldWeights)
	for _, size := range copiesItsMask(3001, 2) {
		want += size
	}
	if result.PeakAllocated < want || result.PeakAllocated > want+4*caching.SmallSize {
		t.Errorf("the peak is %d bytes, want %d", result.PeakAllocated, want)
	}
}

func TestASeriesKeepsTheWeightsOfASideThatHasOneLength(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		if length <= 512 {
			return []int64{int64(batch * length << 18), int64(batch * length << 15)}
		}
		return []int64{int64(batch * length << 15)}
	})
	f := job.fit(t, append(sweptAndTested(), [2]int{513, 2}, [2]int{513, 8}))
	result, err := f.Series(8, 0).Replay([]int{512, 1000, 1000}, SeriesOptions{EmptyCache: true})
	if want := int64(heldWeights + 8*512*(1<<18+1<<15)); err != nil || result.PeakAllocated != want {
		t.Fatalf("the peak is %d bytes, want %d (%v)", result.PeakAllocated, want, err)
	}
	result, err = f.Series(8, 0).Replay([]int{512, 4096, 4096, 4096}, SeriesOptions{Keep: 1})
	if want := int64(heldWeights + 2*8*4096<<15); err != nil || result.PeakAllocated < want || f.Jumps().Count() != 1 {
		t.Errorf("the peak is %d bytes, want at least %d (%v, %v)", result.PeakAllocated, want, err, f.Jumps())
	}
}
