package stream

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// A job that calls empty_cache() between batches needs about as much memory as its largest batch alone. But a slightly
// smaller batch can fragment the cache so badly that it needs a tenth more. Random input orders would miss most such
// batches, so this file simulates each of them.

const (
	// mostBatchWork limits the work of simulating a job's smaller batches, counted as batches plus their chunks.
	mostBatchWork = 4096
	// batchesPerTrial is how many batches one simulated process runs. It is small so that many batches get to be first: a
	// process's first batch decides which allocator segment holds the cuBLAS workspace.
	batchesPerTrial = 3
	// A job's last batch may be incomplete. If it can have at most mostPartial different sizes, all are simulated.
	// Otherwise sampledPartial sizes are simulated, since neighbouring sizes then hardly differ.
	mostPartial, sampledPartial = 1024, 64
)

// listNearBatches returns the batches so close in size to the largest batch that they might need more memory, largest
// first. With partial set, it includes incomplete last batches of the longest inputs.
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

// listPartialSizes returns the sizes of an incomplete last batch to simulate, down to 70 % of the full batch size. If
// there are too many, it samples them, most densely near the full size, where the least memory is to spare.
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

// addNearBatches adds simulations of the nearly largest batches, for a job that calls empty_cache() between batches. It
// returns warnings for the user if some batches were skipped.
func (t *trials) addNearBatches(of *boundary.Query) (leftOut warning.List) {
	if t.keep > 0 || t.draws == 0 || t.settings.Expandable || !slices.ContainsFunc(t.all, func(in allocator.SeriesInput) bool { return in.Batch > 1 }) {
		return nil
	}
	near, sampled := listNearBatches(t.all, t.chunk, t.style.MaxTokens == 0)
	if sampled {
		leftOut = append(leftOut, wording.Remark("%d sizes of a smaller last batch were replayed: "+
			"another may need more, unless you use expandable segments", sampledPartial))
	}
	families := ListBatchModels(of)
	work := 0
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
			leftOut = append(leftOut, wording.Remark("only the largest of the job's batches were replayed one by one: "+
				"a smaller one may need more, unless you use expandable segments"))
			break
		}
	}
	t.batchModels = len(families)
	t.defaultRecycles = of.Question().Params["recycles"] == ""
	return leftOut
}
