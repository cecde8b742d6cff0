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

// findTwin returns the built-in memory model that an answer's margins come from. A fleet uses it too when it has measured
// a built-in workload on an H200 and is asked about another card, so that both sources add the same margins.
func (in *query) findTwin() *workloads.Model {
	s := in.scope
	if s.model != nil || s.subject.GPU != workloads.GPU || in.q.Origin == proto.OriginImported || !in.findTarget().borrowed {
		return s.model
	}
	m, _ := workloads.Open(s.subject.Workload, s.subject.Params)
	return m
}

// coverScripts adds margins for what a question about a built-in workload leaves open: ESMFold2's residues, and
// the ways of calling ESMFold that esmfold.ListScripts names.
func coverScripts(in *query, f finding) finding {
	m, q := in.twin, in.q
	switch {
	case q.Margin != nil || f.Basis == answer.BasisCoefficients && !f.isFormula():
		return f
	case q.Workload == workloads.ESMFold2:
		return coverResidues(in, f)
	case m == nil || in.options.SkipOtherScripts || in.expandable() || !in.canReplay():
		return f
	}
	var scripts []esmfold.Script
	for _, s := range esmfold.ListScripts(m, q, in.findTarget().otherGPU()) {
		if p, err := in.replayBuiltIn(s.Model, f.Survive+sizing.Addresses.Fixed()); err == nil && p.Refused == "" {
			s.Need = p.Boundary
			scripts = append(scripts, s)
		}
	}
	room := proto.Bytes(mostBytes) // the cap must lie above every fail band, unless the job is held to exactly this cap
	if in.options.OneBatchSize && !q.LimitsProcess() && !f.UpperBound {
		room = esmfold.RoomBelowBand(f.Survive)
	}
	need, by, above := esmfold.FindSharedNeed(scripts, f.Survive, room)
	f.allowances = f.allowances.Add(by.Reason, need-f.Survive, fmt.Sprintf("%s needs %s", by.Name, need))
	if above != nil {
		f = f.withNote("set exactly this cap, and only for this batch size: with real proteins, caps from %s to %s can run out of memory", above.From, above.To)
	}
	return f
}

// coverResidues makes an answer for ESMFold2 hold for every protein of its length, unless
// the question names the residues.
func coverResidues(in *query, f finding) finding {
	m, err := workloads.Open(in.q.Workload, in.scope.subject.Params)
	if err != nil || in.q.Params["residues"] != "" {
		return f
	}
	f.UpperBound = true
	f.allowances = f.allowances.Add(sizing.Residues, m.ResidueMargin(in.q.SeqLen, in.q.Batch), "")
	f = f.withNote("an upper bound for any single chain of this length, without an alignment. The batch is num_diffusion_samples, which the published checkpoint sets to 32")
	if in.scope.model != nil {
		f = f.withNote("ESMFold2 was measured with random weights, in the sizes that public copies of its configuration give; the checkpoint itself was not tried")
	}
	return f
}

// listBatchModels returns the memory models under which each batch of a built-in ESMFold job must fit. For
// other jobs it returns a single nil, which stands for each input's own model.
func (in *query) listBatchModels() (families []*allocator.Family) {
	if in.twin == nil || in.q.Workload != workloads.ESMFold {
		return []*allocator.Family{nil}
	}
	for _, m := range esmfold.ListBatchModels(in.twin, in.q, in.findTarget().otherGPU()) {
		families = append(families, m.Family())
	}
	return families
}

// mostSweptAlone is how many of a loop's smaller inputs are replayed on their own. If more could exceed the cap, a bound
// covers them all.
const mostSweptAlone = 4

// coverSmallerInputs raises the quota of a loop until it is at least what each smaller input would get on its own.
func coverSmallerInputs(in *query, inputs []allocator.SeriesInput, largest answer.Recommendation, size sizing.Result) sizing.Result {
	settings, _ := in.settings()
	excess := esmfold.BoundExcess(largest.Asked, settings)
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
			if alone, err := in.scope.recommend(q, in.options); err == nil {
				need, why = alone.Quota, fmt.Sprintf("to reach the cap recommended for length %d alone", q.SeqLen)
			}
		}
		size = size.RaiseTo(sizing.LargestInput, need, why)
	}
	return size
}
