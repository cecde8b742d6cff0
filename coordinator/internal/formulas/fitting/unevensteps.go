package fitting

import (
	"math"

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
	if !f.group.HasUnevenSteps || len(formulas) == 0 {
		return nil
	}

	var sample []stepsLoss
	for _, size := range spreadSizes(lists.Map(formulas, func(c envelope.Formula) proto.Domain { return c.Domain })) {
		if rest, loss := f.answers.LossToUnevenSteps(size); rest > 0 {
			sample = append(sample, stepsLoss{rest, loss})
		}
	}
	if len(sample) == 0 {
		return nil
	}
	return new(coverLosses(sample))
}

// spreadSizes returns a sample of some sizes: the corners of their span, and others that are spread evenly.
func spreadSizes(sizes formulaset.Sizes) (spread []facts.Size) {
	span := sizes.Span()
	add := func(ofLength, ofBatch float64) {
		pick := func(r proto.Range, share float64) int { return min(r[1], r[0]+int(share*float64(r[1]-r[0]+1))) }
		size := facts.Size{SeqLen: pick(span.SeqLen, ofLength), Batch: pick(span.Batch, ofBatch)}
		if sizes.Contains(size.SeqLen, size.Batch) {
			spread = lists.AddNew(spread, size)
		}
	}

	for _, corner := range [][2]float64{{0, 0}, {0, 1}, {1, 0}, {1, 1}} {
		add(corner[0], corner[1])
	}

	const triesPerSize = 16 // the sizes may leave much of their span out
	for i := 1; i <= triesPerSize*sampledLongRuns && len(spread) < sampledLongRuns; i++ {
		add(math.Mod(float64(i)*math.Phi, 1), math.Mod(float64(i)*math.Sqrt2, 1))
	}
	return spread
}

// coverLosses returns the margin that is at least each loss, and the smallest on average. It may have a fixed part,
// because a small size can lose several times its tensors to a single segment of 20 MiB.
func coverLosses(all []stepsLoss) (best proto.StepsMargin) {
	const mostPercent = 200

	var meanRest proto.Bytes
	for _, s := range all {
		meanRest += s.rest / proto.Bytes(len(all))
	}

	for percent := range mostPercent + 1 {
		byShare := proto.StepsMargin{Share: float64(percent) / 100}
		margin := byShare
		for _, s := range all {
			if left := s.loss - byShare.Of(s.rest); left > margin.Fixed {
				margin.Fixed = left.RoundUp(proto.DefaultStep)
			}
		}
		if percent == 0 || margin.Of(meanRest) < best.Of(meanRest) {
			best = margin
		}
	}
	return best
}
