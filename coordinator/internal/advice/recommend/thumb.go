package recommend

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Two published rules of thumb for sizing a job, which answers show for comparison. Where their authors write GB, they
// mean GiB.
const (
	ruleReserved = "reserved x 1.1"
	ruleWeights  = "weights + L/256 x 8 + 8"
)

// addRulesOfThumb adds what common rules of thumb would set aside. A rule is left out, with a remark, if it needs a
// number that was not measured. They get their verdicts once the cap and the reserve are final.
func addRulesOfThumb(q *boundary.Query, f boundary.Finding) boundary.Finding {
	if peak, basis := findReservedPeak(q, f); peak > 0 {
		asks := peak + (peak+9)/10 // in integers, so that all machines get the same result
		basis += " " + peak.String()
		f.Article = append(f.Article, answer.Rule{Rule: ruleReserved, Asks: asks, Basis: basis})
	} else {
		f = f.Remark("the rule of thumb %q cannot be compared: the peak of reserved memory is not known", ruleReserved)
	}
	if f.IsCommand() { // the other rule was made for ESMFold
		return f
	}
	weights := findWeights(q)
	if weights == 0 {
		return f.Remark("the rule of thumb %q cannot be compared: the size of the weights was not measured",
			ruleWeights)
	}
	basis := fmt.Sprintf("weights %s", weights)
	if q.Summary.Weights() == 0 {
		basis += " by a fit, which counts optimizer state too"
	}
	f.Article = append(f.Article, answer.Rule{
		Rule:  ruleWeights,
		Asks:  weights + (proto.Bytes(q.SeqLen)*8*proto.GiB+255)/256 + 8*proto.GiB,
		Basis: basis + "; in GiB, L is the length; ignores batch size",
	})
	return f
}

// judgeRule compares like with like. The reserved peak counts only PyTorch's allocator, so its rule is held against the
// cap. The other is for the whole process, and is held against the reserve. If that amount is not known,
// the quota takes its place, and the rule never passes.
func judgeRule(r boundary.Finding, rule answer.Rule) answer.Rule {
	limitsProcess := r.QuotaKind != proto.QuotaAllocator
	leastNeed := r.Boundary - r.Margin

	var own proto.Bytes
	if rule.Rule == ruleReserved {
		rule.Against = proto.TargetCap
		own = r.AllocatorCap
		if limitsProcess {
			leastNeed -= cmp.Or(r.Outside, leastNeed)
		}
	} else {
		rule.Against = proto.TargetReserve
		own = r.Reserve
		if limitsProcess {
			own = cmp.Or(own, r.Quota)
		} else {
			leastNeed += max(0, r.Outside-sizing.OutsidePyTorch.Fixed())
		}
	}
	rule.Waste = rule.Asks - cmp.Or(own, r.Quota)

	isAssured := own > 0 && !r.Extrapolated && r.BandsKnown
	isBound := r.Basis == answer.BasisCoefficients || r.Basis == answer.BasisNeighbour || r.UpperBound
	isEdge := !isBound && r.BandsKnown && len(r.FailBands) == 0
	switch {
	case rule.Waste >= 0 && isAssured:
		rule.Verdict = answer.Passes
	case rule.Asks < leastNeed && isEdge:
		rule.Verdict = answer.Fails
	default:
		rule.Verdict = answer.NotAssured
	}
	return rule
}

// findReservedPeak returns PyTorch's peak reserved memory in a run without a limit, and how it was found. It prefers a
// real run to a simulation, and a simulation to a fitted curve.
func findReservedPeak(q *boundary.Query, f boundary.Finding) (_ proto.Bytes, basis string) {
	for _, cell := range q.OwnHere {
		if run := cell.Recording; run != nil && run.PeakReserved != nil {
			return *run.PeakReserved, "recorded reserved peak"
		}
	}
	if f.Peak > 0 {
		return q.PeakOnCard(f.Peak, f.Boundary), f.PeakBasis
	}
	for _, cell := range q.OwnHere {
		if p := cell.Prediction; p != nil && p.PeakReserved > 0 {
			return q.PeakOnCard(p.PeakReserved, f.Boundary), "predicted reserved peak"
		}
	}
	for _, c := range q.Formulas() {
		if c.Target != string(fit.Reserved) {
			continue
		}
		if curve, err := c.Curve(); err == nil {
			return q.PeakOnCard(proto.Bytes(curve.Predict(q.SeqLen, q.Batch).Value), f.Boundary), "fitted reserved peak"
		}
	}
	return 0, ""
}

// findWeights returns the memory of the model's parameters and buffers, from the newest recording or from a fitted
// formula. It is 0 if that is not known.
func findWeights(q *boundary.Query) proto.Bytes {
	if weights := q.Summary.Weights(); weights > 0 {
		return weights
	}
	for _, c := range q.Formulas() {
		for _, t := range c.Terms {
			if t.Name == "weights" && t.Value > 0 {
				return proto.Bytes(t.Value)
			}
		}
	}
	return 0
}
