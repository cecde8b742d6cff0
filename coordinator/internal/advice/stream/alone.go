package stream

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// A job with many inputs never gets less than any of them would get alone. For a fleet, package recommend sees to that
// with the help of formulas. The built-in data has none, so this file picks the inputs that may need more than the
// largest.

// mostAskedAlone is how many of a job's smaller inputs are replayed one by one. If more might need it, an upper bound
// is used for all of them.
const mostAskedAlone = 4

func describeAlone(input allocator.SeriesInput) string {
	return fmt.Sprintf("to reach the cap recommended for length %d alone", input.SeqLen)
}

// coverSmallerInputs raises the quota of ESMFold with chunks, where a shorter input can need more than the longest.
func coverSmallerInputs(
	q *boundary.Query, f boundary.Finding, inputs []allocator.SeriesInput, largest boundary.Finding,
) boundary.Finding {
	excess := esmfold.BoundExcess(largest.Asked, q.Models.Settings.Settings)
	if excess == nil || q.Margin() != nil || largest.OverCard() {
		return f
	}
	ranked := slices.Compact(slices.SortedStableFunc(slices.Values(inputs), bySize(q.Group.ChunkSize)))
	ranked = slices.DeleteFunc(ranked, func(input allocator.SeriesInput) bool {
		return input.SeqLen == largest.SeqLen && input.Batch == largest.Batch
	})
	slices.Reverse(ranked)
	bound := func(i int) proto.Bytes {
		return (largest.Quota + excess(ranked[i].SeqLen, ranked[i].Batch)).RoundUp(proto.DefaultStep)
	}
	areTooMany := len(ranked) > mostAskedAlone && bound(mostAskedAlone) > f.Quota
	for i := 0; i < len(ranked) && bound(i) > f.Quota; i++ {
		need := bound(i)
		why := "with chunks, a slightly shorter input can need more than the longest; expandable segments avoid that"
		if !areTooMany {
			if alone, err := findAlone(q, ranked[i]); err == nil {
				need = alone.Quota
				why = describeAlone(ranked[i])
			}
		}
		f = raiseTo(f, sizing.OtherInputs, need, why)
	}
	return f
}
