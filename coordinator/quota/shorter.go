package quota

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// mostSweptAlone is how many smaller inputs of a loop get a sweep of their own.
const mostSweptAlone = 4

// boundExcess returns a function for the most that a smaller input may need above the
// answered one; nil unless the job is ESMFold in chunks without expandable segments.
//
// With chunks, scattered lengths of ESMFold have a fail band up to two pair tensors above
// their usual boundary. That bound was observed in replays. Finding those lengths would
// take a sweep of each.
func (s scope) boundExcess(largest Recommendation) func(length, batch int) proto.Bytes {
	if r, _ := s.reading(); largest.ChunkSize == 0 || largest.Workload != workloads.ESMFold || r.Settings.Expandable {
		return nil
	}
	params := map[string]string{}
	maps.Copy(params, largest.Params)
	delete(params, "convert") // the peak of the forward pass counts, not that of loading
	model, err := workloads.Open(largest.Workload, params)
	if err != nil {
		return nil
	}
	const pairBytes = 128 * 4 // channels of float32
	room := model.PeakAllocated(largest.SeqLen, largest.Batch, largest.ChunkSize)
	if loaded, err := workloads.Open(largest.Workload, largest.Params); err == nil {
		// Halving on the GPU may leave room: a forward pass needs up to a quarter more than its tensors.
		room = max(room, loaded.PeakAllocated(1, 1, 0)/5*4)
	}
	return func(length, batch int) proto.Bytes {
		return model.PeakAllocated(length, batch, largest.ChunkSize) + 2*pairBytes*proto.Bytes(batch*length*length) - room
	}
}

// findCovered returns Largest.CoversUpTo for the longest length.
func (f *finder) findCovered(longest int) *int {
	excess := f.scope.boundExcess(*f.ask(longest))
	if f.axis != "seq_len" || excess == nil {
		return nil
	}
	return new(sort.Search(longest, func(i int) bool { return excess(i+1, f.q.Batch) > 0 }))
}

// coverSmallerInputs raises a loop's quota to what any of its inputs would get alone, given
// the answer for the largest.
func coverSmallerInputs(in *query, inputs []allocator.SeriesInput, largest Recommendation, size sizing.Result) sizing.Result {
	excess := in.scope.boundExcess(largest)
	if excess == nil || in.q.Margin != nil || largest.OverCard() {
		return size
	}
	ranked := slices.Compact(slices.SortedStableFunc(slices.Values(inputs), bySize(in.q.ChunkSize)))
	ranked = slices.DeleteFunc(ranked, func(s allocator.SeriesInput) bool { return s.SeqLen == largest.SeqLen && s.Batch == largest.Batch })
	slices.Reverse(ranked)
	bound := func(i int) proto.Bytes {
		return (largest.Quota + excess(ranked[i].SeqLen, ranked[i].Batch)).RoundUp(proto.DefaultStep)
	}
	tooMany := len(ranked) > mostSweptAlone && bound(mostSweptAlone) > size.Quota
	for i := 0; i < len(ranked) && bound(i) > size.Quota; i++ {
		need, why := bound(i), ""
		if q := in.q; !tooMany {
			q.SeqLen, q.Batch = ranked[i].SeqLen, ranked[i].Batch
			if alone, err := in.at(in.scope, q); err == nil {
				need, why = alone.Quota, fmt.Sprintf("to reach the cap recommended for length %d alone", q.SeqLen)
			}
		}
		size = size.RaiseTo(sizing.ShorterInputs, need, why)
	}
	return size
}
