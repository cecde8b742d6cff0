package formulaset

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWithinAndWithoutShareOutEverySizeOnce(t *testing.T) {
	const largest = 6
	drawRange := func(t *rapid.T) proto.Range {
		low := rapid.IntRange(1, largest).Draw(t, "low")
		return proto.Range{low, rapid.IntRange(low, largest).Draw(t, "high")}
	}
	rapid.Check(t, func(t *rapid.T) {
		whole := Sizes{{SeqLen: drawRange(t), Batch: drawRange(t)}}
		hole := proto.Domain{SeqLen: drawRange(t), Batch: drawRange(t)}
		inside := whole.Within(hole)
		outside := whole.Without(hole)
		if inside.Count()+outside.Count() != whole.Count() || (Sizes{hole}).Covers(whole[0]) != (outside.Count() == 0) {
			t.Fatalf("%v and %v do not make %v", inside, outside, whole)
		}
		for i := range largest * largest {
			length := 1 + i/largest
			batch := 1 + i%largest
			isLeft := whole.Contains(length, batch) && !hole.Contains(length, batch)
			if outside.Contains(length, batch) != isLeft {
				t.Fatalf("%v is wrong at length %d, batch %d", outside, length, batch)
			}
		}
	})
}
