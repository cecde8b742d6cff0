package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
)

// With an emptied cache, a loop's cap lies close to what its largest batch needs alone. But
// a batch that is a little shorter or smaller can fragment the cache so badly that it needs
// a tenth more. The sampled orders would miss most of those, so each is replayed.

const (
	// mostBatchWork limits the replays of a loop's smaller batches. Each batch counts 1, and so does each of its chunks.
	mostBatchWork = 4096
	// batchesPerTrial is how many batches one replay runs. It is small, because the first batch of a process decides
	// which segment holds the cuBLAS workspace.
	batchesPerTrial = 3
	// Up to mostPartial sizes of an incomplete last batch are all replayed. If there are more, a sample of
	// sampledPartial sizes is replayed, since neighbouring sizes then hardly differ.
	mostPartial, sampledPartial = 1024, 64
)

// listNearBatches returns the batches that are close enough to the largest one to need more memory than it, largest
// first. If partial is set, it includes incomplete last batches of the longest length.
func listNearBatches(inputs []allocator.SeriesInput, chunk int, partial bool) (batches []allocator.SeriesInput, sampled bool) {
	largest, near := slices.MaxFunc(inputs, bySize(chunk)), slices.Clone(inputs)
	pairs := func(in allocator.SeriesInput) int { return in.Batch * in.SeqLen * in.SeqLen }
	sizes, sampled := listPartialSizes(largest.Batch)
	for i := 0; partial && i < len(sizes); i++ {
		last := largest
		last.Batch = sizes[i]
		if _, err := last.Family.Domain(last.SeqLen, last.Batch, chunk); err == nil {
			near = append(near, last)
		}
	}
	near = slices.DeleteFunc(near, func(in allocator.SeriesInput) bool { return pairs(in) < pairs(largest)*7/10 })
	slices.SortStableFunc(near, bySize(chunk))
	slices.Reverse(near)
	return slices.Compact(near), partial && sampled
}

// listPartialSizes returns the sizes of a last batch to replay, down to 70 % of a full one.
// A sample is densest near the full size, where the cap leaves the least room.
func listPartialSizes(full int) (sizes []int, sampled bool) {
	count := full - max(2, full*7/10)
	if count <= mostPartial {
		for i := range count {
			sizes = append(sizes, full-1-i)
		}
		return sizes, false
	}
	for i := range sampledPartial {
		sizes = append(sizes, full-1-i-(count-sampledPartial)*i*i*i/((sampledPartial-1)*(sampledPartial-1)*(sampledPartial-1)))
	}
	return sizes, true
}

// addNearBatches adds trials for a loop over batches that empties its cache. It returns
// notes on the batches that it left out.
func (t *trials) addNearBatches(of *query) (leftOut []string) {
	if t.keep > 0 || t.draws == 0 || t.settings.Expandable || !slices.ContainsFunc(t.all, func(in allocator.SeriesInput) bool { return in.Batch > 1 }) {
		return nil
	}
	near, sampled := listNearBatches(t.all, t.chunk, t.style.MaxTokens == 0)
	if sampled {
		leftOut = append(leftOut, fmt.Sprintf("%d sizes of a smaller last batch were replayed: another may need more, unless you use expandable segments", sampledPartial))
	}
	families, work := of.listBatchModels(), 0
	for batches := range slices.Chunk(near, batchesPerTrial) {
		for _, family := range families {
			next := trial{inputs: slices.Clone(batches)}
			for i, in := range next.inputs {
				if work++; t.chunk > 0 {
					work += in.SeqLen * in.Batch / t.chunk
				}
				if family != nil {
					next.inputs[i].Family = family
				}
			}
			t.orders = append(t.orders, next)
		}
		if work > mostBatchWork {
			leftOut = append(leftOut, "only the largest of the job's batches were replayed one by one: a smaller one may need more, unless you use expandable segments")
			break
		}
	}
	t.scripts = scripts{len(families), of.q.Params["recycles"] == ""}
	return leftOut
}

// scripts is the part of a cache key that says which memory models addNearBatches has added.
type scripts struct {
	families        int
	defaultRecycles bool
}
