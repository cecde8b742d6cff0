package stream

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/raises"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A job with many inputs never gets less than any of them would get alone. Asking about each would take too long, so
// this file picks those that may need more than the largest.

// mostAskedAlone is how many of a job's smaller inputs are replayed one by one. If more might need it, an upper bound
// is used for all of them.
const mostAskedAlone = 4

// coverRunsOfInputs raises a quota for the inputs at which a run has needed more, and for those within its reach. The
// memory model knows one recording of a size at most.
func coverRunsOfInputs(
	q *boundary.Query, f boundary.Finding, inputs []allocator.SeriesInput, largest boundary.Finding,
) boundary.Finding {
	ranked := slices.SortedStableFunc(slices.Values(inputs), bySize(q.Group.ChunkSize))
	slices.Reverse(ranked)
	sizes := lists.Map(inputs, sizeOf)
	slices.SortFunc(sizes, facts.Size.Compare)
	for _, size := range slices.Compact(sizes) {
		need := q.NeedAt(size)
		if q.UnderQuotaKind(max(need.AtLeast(), need.Unreplayed.Bytes)) > f.Boundary {
			f = coverInput(q, f, allocator.SeriesInput{SeqLen: size.SeqLen, Batch: size.Batch})
		}
	}
	for _, higher := range q.Higher() {
		isReached := func(input allocator.SeriesInput) bool {
			return higher.Reach().Contains(input.SeqLen, input.Batch)
		}
		at := slices.IndexFunc(ranked, isReached)
		if at >= 0 && largest.Quota+raises.FindSurplus(q.Job, higher.Need).Bytes > f.Quota {
			f = coverInput(q, f, ranked[at])
		}
	}
	return f
}

// coverInput raises a quota to that of one input alone, if that has one.
func coverInput(q *boundary.Query, f boundary.Finding, input allocator.SeriesInput) boundary.Finding {
	alone, err := findAlone(q, input)
	if err != nil || alone.Quota <= f.Quota {
		return f
	}
	f = f.Warn(alone.Warnings.Only(warning.HighRun)...)
	return raiseTo(f, sizing.OtherInputs, alone.Quota, describeAlone(input))
}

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
