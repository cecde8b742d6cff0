package stream

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// The batches that counts give are those of packing the sorted inputs one by one, and
// without counts none is smaller.
func TestPacking(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		counts := rapid.MapOfN(rapid.IntRange(1, 60), rapid.IntRange(1, 9), 1, 8).Draw(t, "counts")
		most, lengths := rapid.IntRange(1, 200).Draw(t, "tokens"), answer.Lengths(slices.Sorted(maps.Keys(counts)))
		var want []allocator.SeriesInput
		tokens := most
		for _, length := range lengths {
			for range counts[length] {
				if tokens += length; tokens > most {
					want, tokens = append(want, allocator.SeriesInput{}), length
				}
				want[len(want)-1] = allocator.SeriesInput{SeqLen: length, Batch: want[len(want)-1].Batch + 1}
			}
		}
		if got := listInputs(answer.Loop{MaxTokens: most, Counts: counts, KeepResults: 9}, lengths, 1); !slices.Equal(got, want) {
			t.Fatalf("%v, want %v", got, want)
		}
		bounds := listInputs(answer.Loop{MaxTokens: most}, lengths, 1)
		for _, batch := range want {
			if bound := bounds[slices.Index(lengths, batch.SeqLen)]; bound.Batch < batch.Batch {
				t.Fatalf("%v is below %v", bound, batch)
			}
		}
		if _, read, err := answer.ParseCounts(lengths.WithCounts(counts)); err != nil || !maps.Equal(read, counts) {
			t.Fatalf("read back as %v, %v", read, err)
		}
	})
}

func TestSampleOfLastBatchesSpansTheRange(t *testing.T) {
	if sizes, sampled := listPartialSizes(100); sampled || len(sizes) != 30 {
		t.Errorf("of 100: %v", sizes)
	}
	if sizes, sampled := listPartialSizes(18000); !sampled || len(sizes) != sampledPartial || sizes[0] != 17999 || sizes[len(sizes)-1] != 12600 {
		t.Errorf("of 18000: %v", sizes)
	}
}
