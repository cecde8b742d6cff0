package boundary

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/padding"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// fittedCurve takes the upper bound of a curve that was fitted to the peaks of runs without a cap.
func fittedCurve(q *Query) Finding {
	c, isFound := q.FindPeakFormula()
	if !isFound {
		return Finding{}
	}
	curve, bound, err := q.evaluate(c)
	if err != nil {
		return Finding{}
	}
	var padded warning.Warning
	if q.Origin == proto.OriginImported && padding.IsPossible(c.Group.Workload) {
		bound, padded = q.allowForPadding(curve, bound)
	}
	f := q.useBound(c, bound).Warn(padded)
	f = f.Warn(warning.New(warning.Unreliable, curve.Warning(q.SeqLen, q.Batch)))
	if curve.IsInFall(q.SeqLen, q.Batch) {
		f.UpperBound = false
		f.Risk = nil
	}
	return f
}

// evaluate returns a formula's curve, and its upper bound at the query's size. The error says why there is none. It is
// a *answer.Refusal, unless a list of what has been measured would help the user.
func (q *Query) evaluate(c Formula) (curve fit.Model, bound fit.Quota, err error) {
	curve, err = c.Curve()
	if err != nil {
		return curve, bound, fmt.Errorf("the stored coefficients %w; fit the group again", err)
	}
	bound, err = curve.QuotaFor(q.SeqLen, q.Batch, cmp.Or(q.question.Risk, answer.DefaultRisk))
	isOutside := errors.Is(err, fit.ErrOutside)
	switch {
	case isOutside && !q.question.Extrapolate:
		return curve, bound, errors.New(wording.OutsideFit(q.SeqLen, q.Batch, c.Domain))
	case err != nil && !isOutside:
		return curve, bound, answer.Refusef(answer.BadQuestion, "the fitted formula cannot be used: %v", err)
	case bound.Bytes >= MostBytes:
		provenance := answer.Provenance{Origin: q.Origin}
		return curve, bound, provenance.Refusef(answer.OutsideDomain, "at length %d and batch %d the estimate is "+
			"more than any card has (over %s)", q.SeqLen, q.Batch, proto.Bytes(MostBytes))
	}
	return curve, bound, nil
}

func (q *Query) useBound(c Formula, bound fit.Quota) Finding {
	f := q.citeFormula(c, proto.Bytes(bound.Bytes).RoundUp(proto.DefaultStep))
	f.Predicted = proto.Bytes(bound.Expected)
	f.Evidence[0].Detail = fmt.Sprintf(
		"%s peak fitted to %d recordings, lengths %d to %d, batches %d to %d; worst residual %.2f %%",
		c.Target, c.Points, c.Domain.SeqLen[0], c.Domain.SeqLen[1], c.Domain.Batch[0], c.Domain.Batch[1],
		100*c.ResidualMaxRel)
	if !c.Domain.Contains(q.SeqLen, q.Batch) {
		f.Extrapolated = true
		f.Allowances.Kind = sizing.Estimated
		return f.Warn(wording.Extrapolated(q.SeqLen, q.Batch, c.Domain))
	}
	f.UpperBound = true
	f.Risk = &bound.Risk
	f.Allowances.Kind = sizing.Bound
	if room := f.Boundary - f.Predicted; room > f.Predicted/10 {
		f = f.Remark("the upper bound is %s above the best estimate, because few runs are near this size; "+
			"measure this length and batch to narrow it", room.RoundDown(proto.MiB))
	}
	return f
}

// allowForPadding remarks on what a model that pads its input can need. If the runs show that the model does, it raises
// the bound to that.
func (q *Query) allowForPadding(curve fit.Model, bound fit.Quota) (fit.Quota, warning.Warning) {
	next, isFound := padding.NextLength(curve, q.SeqLen)
	if !isFound {
		return bound, warning.Warning{}
	}
	atNext, _ := curve.QuotaFor(next, q.Batch, bound.Risk) // only ErrOutside is possible, with an answer
	peak := min(MostBytes, atNext.Bytes)
	switch {
	case peak <= bound.Bytes:
		return bound, warning.Warning{}
	case !padding.IsLikely(curve):
		return bound, wording.Remark("if the model pads its input to fixed lengths, this is too low: "+
			"ask for length %d, the next that was measured", next)
	}
	bound.Bytes = peak
	return bound, wording.Remark("the measured peaks grow in steps, as when a model pads its input, "+
		"so this is the answer for length %d, the next that was measured", next)
}
