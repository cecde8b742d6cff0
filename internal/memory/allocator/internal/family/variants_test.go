package family

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

func TestAnOutlierSpeaksOnlyForTheSizesUpToItsNeighbours(t *testing.T) {
	const mib, oddLength, oddBytes = 1 << 20, 333, 900 << 20
	var recordings []Recording
	for _, length := range []int{100, 200, oddLength, 400, 500} {
		sizes := []int64{200 * mib, int64(length) * mib / 2}
		if length == oddLength {
			sizes = append(sizes, oddBytes)
		}
		recording := Recording{SeqLen: length, Batch: 1}
		for i, size := range sizes {
			recording.Events = append(recording.Events, Event{Action: caching.Alloc, Addr: 1 << (32 + i), Size: size})
		}
		recordings = append(recordings, recording)
	}
	plain, err := new(Family).WithRecordings(recordings, nil)
	if err != nil {
		t.Fatal(err)
	}
	local := plain.WithOutliers([][2]int{{oddLength, 1}})
	hasOddTensor := func(f *Family, length int) (has bool) {
		c := cell{length, 1, 0}
		for _, s := range listVariantScenarios(f.listOwned(c), c) {
			has = has || s.base.seqLen == oddLength
		}
		return has
	}
	if !hasOddTensor(plain, 150) {
		t.Error("length 150 does not follow a swept length that is just as unaligned")
	}
	for length, want := range map[int]bool{150: false, 199: false, 250: true, oddLength: true, 390: true, 450: false} {
		if got := hasOddTensor(local, length); got != want {
			t.Errorf("length %d has the outlier's tensor: %v, want %v", length, got, want)
		}
	}
}
