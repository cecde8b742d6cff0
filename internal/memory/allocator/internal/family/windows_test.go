package family

import "testing"

// slidingCache has the keys of a layer with a window, after the first and after the fifth generated token.
func slidingCache(window int) heldTensors {
	return func(length, batch int) []int64 {
		return []int64{
			int64(batch * min(length+1, window) << 14),
			int64(batch * min(length+5, window) << 14),
			int64(batch * length << 16),
			1024,
		}
	}
}

func TestACacheWithAWindowIsPredictedToTheByte(t *testing.T) {
	for _, window := range []int{700, 1024, 1536, 3000, 4000} {
		job := slidingCache(window)
		f := job.fit(t, sweptAndTested())
		for length := 512; length <= 4096; length += 3 {
			job.wantOnlyScenario(t, f, length, 6)
		}
	}
}

func TestAFullWindowIsKnownWithOnlyOneLengthBelowIt(t *testing.T) {
	job := slidingCache(600)
	f := job.fit(t, sweptAndTested())
	for length := 618; length <= 4096; length += 7 {
		job.wantOnlyScenario(t, f, length, 6)
		if g := f.GuessesAt(length, 6); g.Doubt != 0 {
			t.Fatalf("length %d: %+v", length, g)
		}
	}
	if g := f.GuessesAt(560, 6); g.Doubt == 0 {
		t.Errorf("between the last run below the window and the first above: %+v", g)
	}
}

func TestBucketsAtRoundLengthsAreNoWindow(t *testing.T) {
	var s samples
	for length, bucket := range map[int]int{256: 256, 512: 512, 600: 768, 768: 768} {
		s.cells = append(s.cells, cell{length, 2, 0})
		s.sizes = append(s.sizes, int64(bucket<<12))
	}
	if shape, isFound := s.fitWindow(); isFound {
		t.Errorf("got %+v", shape)
	}
}

func TestOneRecordingSettlesAnAlignedMask(t *testing.T) {
	job := heldTensors(copiesItsMask)
	f := job.fit(t, [][2]int{{512, 2}, {1024, 2}, {2048, 2}, {512, 8}, {1024, 8}, {2048, 8}, {1025, 2}})
	want := job(1801, 7)
	for _, got := range listPredicted(t, f, 1801, 7) {
		if len(got) == len(want) && got[2] == want[2] {
			return
		}
	}
	t.Errorf("no scenario has the tensors %v", want)
}

// By their tokens, all uneven lengths lie below the round ones that have no copy of the mask.
func TestAnUnevenLengthGetsItsVariantThoughTheLargestRunsAreRound(t *testing.T) {
	job := heldTensors(copiesItsMask)
	f := job.fit(t, [][2]int{{257, 2}, {363, 2}, {287, 3}, {256, 4}, {512, 2}, {512, 3}, {512, 4}})
	for _, got := range listPredicted(t, f, 401, 4) {
		if len(got) == len(job(401, 4)) {
			return
		}
	}
	t.Error("no scenario has the copy of the mask")
}

func TestOneRunThatIsLikeNoOtherLeavesMostBoundariesForeseen(t *testing.T) {
	job := heldTensors(func(length, batch int) []int64 {
		sizes := []int64{int64(batch * length << 14), 1024, 2048}
		if length == 4095 {
			sizes = append([]int64{12 << 20}, sizes...)
		}
		return sizes
	})
	if got := job.fit(t, sweptAndTested()).Foresight(); got.Boundaries || !got.MostBoundaries {
		t.Errorf("its foresight is %+v", got)
	}
}
