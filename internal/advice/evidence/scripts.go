package evidence

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// findTwin returns the built-in memory model used to compute safety margins, or nil. A fleet uses that model too if it
// measured a built-in workload on an H200 and the job runs on another GPU, so that the margins are the same with and
// without a fleet.
func (in *query) findTwin() *workloads.Model {
	s := in.scope
	if s.model != nil || s.subject.GPU != workloads.GPU || in.q.Origin == proto.OriginImported || !in.findTarget().borrowed {
		return s.model
	}
	m, _ := workloads.Open(s.subject.Workload, s.subject.Params)
	return m
}

// coverScripts adds safety margins for what the user has not specified about a built-in workload: which amino acids
// ESMFold2 gets, and how the user's script calls ESMFold.
func coverScripts(in *query, f finding) finding {
	m, q := in.twin, in.q
	switch {
	case q.Margin != nil || f.Basis == answer.BasisCoefficients && f.Checked == nil:
		return f
	case q.Workload == workloads.ESMFold2:
		return coverResidues(in, f)
	case m == nil || in.options.SkipOtherScripts || in.scope.settings.Expandable || !in.canReplay():
		return f
	}
	var scripts []esmfold.Script
	for _, s := range esmfold.ListScripts(m, q, in.findTarget().otherGPU()) {
		if p, err := in.replayBuiltIn(s.Model, f.Boundary+sizing.Addresses.Fixed()); err == nil && p.Refused == "" {
			s.Need = p.Boundary
			scripts = append(scripts, s)
		}
	}
	room := proto.Bytes(mostBytes) // by default, the limit must lie above every limit that fails
	if in.options.OneBatchSize && !q.LimitsProcess() && !f.UpperBound {
		room = esmfold.RoomBelowBand(f.Boundary)
	}
	need, by, above := esmfold.FindSharedNeed(scripts, f.Boundary, room)
	f.allowances = f.allowances.Add(by.Reason, need-f.Boundary, fmt.Sprintf("%s needs %s", by.Name, need))
	if above != nil {
		f = f.withNote("set exactly this cap, and only for this batch size: with real proteins, caps from %s to %s can run out of memory", above.From, above.To)
	}
	return f
}

// coverResidues adds a safety margin so that ESMFold2 fits for any protein of the given length, unless the user has
// specified the amino acids.
func coverResidues(in *query, f finding) finding {
	m, err := workloads.Open(in.q.Workload, in.scope.subject.Params)
	if err != nil || in.q.Params["residues"] != "" {
		return f
	}
	f.UpperBound = true
	f.allowances = f.allowances.Add(sizing.OtherInputs, m.ResidueMargin(in.q.SeqLen, in.q.Batch), "the need depends on the protein's residues")
	f = f.withNote("an upper bound for any single chain of this length, without an alignment. The batch is num_diffusion_samples, which the published checkpoint sets to 32")
	if in.scope.model != nil {
		f = f.withNote("ESMFold2 was measured with random weights, in the sizes that public copies of its configuration give; the checkpoint itself was not tried")
	}
	return f
}

// listBatchModels returns the memory models under which each batch of a built-in ESMFold job must fit. For
// other jobs it returns a single nil, which stands for each input's own model.
func (in *query) listBatchModels() (families []*allocator.Family) {
	if in.twin == nil || !esmfold.TraitsOf(in.q.Workload).ExactModel {
		return []*allocator.Family{nil}
	}
	for _, m := range esmfold.ListBatchModels(in.twin, in.q, in.findTarget().otherGPU()) {
		families = append(families, m.Family())
	}
	return families
}

// mostSweptAlone is how many of a job's smaller inputs are simulated separately. If more inputs might exceed the memory
// limit, an upper bound is used for all of them.
const mostSweptAlone = 4

// coverSmallerInputs raises the memory limit of a job with many inputs to what each smaller input would get alone.
func coverSmallerInputs(in *query, inputs []allocator.SeriesInput, largest answer.Recommendation, size sizing.Result) sizing.Result {
	excess := esmfold.BoundExcess(largest.Asked, in.scope.settings.Settings)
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
		need, why := bound(i), "with chunks, a slightly shorter input can need more than the longest; expandable segments avoid that"
		if q := in.q; !tooMany {
			q.SeqLen, q.Batch = ranked[i].SeqLen, ranked[i].Batch
			if alone, err := in.scope.newQuery(q, in.options).recommendAsMeasured(); err == nil {
				need, why = alone.Quota, fmt.Sprintf("to reach the cap recommended for length %d alone", q.SeqLen)
			}
		}
		size = size.RaiseTo(sizing.OtherInputs, need, why)
	}
	return size
}
