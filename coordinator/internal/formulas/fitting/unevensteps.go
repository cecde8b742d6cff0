package fitting

import (
	"cmp"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// sampledLongRuns is at how many sizes a fit replays a whole run with steps of different sizes.
const sampledLongRuns = 24

// stepsLoss is what a size needs beyond its weights, and what steps of different sizes add to that.
type stepsLoss struct{ rest, loss proto.Bytes }

// findStepsMargin returns the margin that covers the worst of a sample of the formulas' sizes, or nil if the job's
// steps do not differ.
func (f *Fit) findStepsMargin(formulas []envelope.Formula) *proto.StepsMargin {
	if !f.group.HasUnevenSteps {
		return nil
	}

	sizes := formulaset.Sizes(lists.Map(formulas, func(c envelope.Formula) proto.Domain { return c.Domain }))
	var sample []stepsLoss
	for _, size := range spreadSizes(sizes) {
		if rest, loss := f.answers.LossToUnevenSteps(size); rest > 0 {
			sample = append(sample, stepsLoss{rest, loss})
		}
	}
	if len(sample) == 0 {
		return nil
	}
	return coverLosses(sample)
}

// spreadSizes returns the smallest and the largest of some sizes, and others that are spread evenly between them.
func spreadSizes(sizes formulaset.Sizes) (spread []facts.Size) {
	if len(sizes) == 0 {
		return nil
	}
	span := sizes.Span()
	add := func(ofLength, ofBatch float64) {
		pick := func(r proto.Range, share float64) int { return min(r[1], r[0]+int(share*float64(r[1]-r[0]+1))) }
		size := facts.Size{SeqLen: pick(span.SeqLen, ofLength), Batch: pick(span.Batch, ofBatch)}
		if sizes.Contains(size.SeqLen, size.Batch) {
			spread = lists.AddNew(spread, size)
		}
	}

	add(0, 0)
	add(1, 1)
	const mostTries = 16 * sampledLongRuns // the formulas may leave much of their span out
	for i := 1.0; i <= mostTries && len(spread) < sampledLongRuns; i++ {
		add(math.Mod(i*math.Phi, 1), math.Mod(i*math.Sqrt2, 1))
	}
	return spread
}

// coverLosses returns a margin that is at least each loss. Its share comes from the larger half of the sample, because
// a small size can lose several times its tensors to a single segment of 20 MiB. The fixed part covers that.
func coverLosses(sample []stepsLoss) *proto.StepsMargin {
	slices.SortStableFunc(sample, func(a, b stepsLoss) int { return cmp.Compare(a.rest, b.rest) })

	margin := &proto.StepsMargin{}
	for _, s := range sample[len(sample)/2:] {
		margin.Share = max(margin.Share, math.Ceil(100*float64(s.loss)/float64(s.rest))/100)
	}
	for _, s := range sample {
		lack := s.loss - proto.Bytes(margin.Share*float64(s.rest))
		margin.Fixed = max(margin.Fixed, lack.RoundUp(proto.DefaultStep))
	}
	return margin
}
