package evidence

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Two published rules of thumb for sizing a job, which answers show for comparison. Where their authors write GB, they
// mean GiB.
const (
	ruleReserved = "reserved x 1.1"
	ruleWeights  = "weights + L/256 x 8 + 8"
)

// compareRulesOfThumb returns what common rules of thumb would set aside for the whole job. A rule is left out, with a
// note, if it needs a number that was not measured, such as the size of the weights.
func compareRulesOfThumb(in *query, f finding, r answer.Recommendation) (rules []answer.Rule, notes []string) {
	rules = []answer.Rule{}
	compare := func(name string, asks proto.Bytes, basis string) {
		rules = append(rules, judgeRule(r, answer.Rule{Rule: name, Asks: asks, Basis: basis}))
	}
	if peak, basis := findReservedPeak(in, f); peak > 0 {
		// Multiply by 1.1 and round up in integers, so that all machines get the same result.
		compare(ruleReserved, peak+(peak+9)/10, fmt.Sprintf("%s %s", basis, peak))
	} else {
		notes = append(notes, fmt.Sprintf("the rule of thumb %q cannot be compared: the peak of reserved memory is not known", ruleReserved))
	}
	if r.IsCommand() { // the other rule was made for ESMFold
		return rules, notes
	}
	if weights := in.weights(); weights > 0 {
		asks := weights + (proto.Bytes(r.SeqLen)*8*proto.GiB+255)/256 + 8*proto.GiB
		basis := fmt.Sprintf("weights %s", weights)
		if in.scope.weights == 0 {
			basis += " by a fit, which counts optimizer state too"
		}
		compare(ruleWeights, asks, basis+"; in GiB, L is the length; ignores batch size")
	} else {
		notes = append(notes, fmt.Sprintf("the rule of thumb %q cannot be compared: the size of the weights was not measured", ruleWeights))
	}
	return rules, notes
}

// judgeRule holds a rule of thumb against the reserve, since both are for the whole process. If only the cap
// is known, the waste is an upper bound, and the rule never passes.
func judgeRule(r answer.Recommendation, rule answer.Rule) answer.Rule {
	rule.Waste = rule.Asks - cmp.Or(r.Reserve, r.Quota)
	knowsProcess := r.Reserve > 0 || r.QuotaKind != proto.QuotaAllocator
	isAssured := knowsProcess && !r.Extrapolated && r.BandsKnown
	leastNeed := r.Boundary - r.Margin
	if r.QuotaKind == proto.QuotaAllocator {
		leastNeed += max(0, r.Outside-sizing.OutsidePyTorch.Fixed())
	}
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

// judgeRulesAgain returns an answer's rules of thumb after its reserve was raised for other GPUs or drivers.
func judgeRulesAgain(r answer.Recommendation) []answer.Rule {
	rules := []answer.Rule{}
	for _, rule := range r.Article {
		rules = append(rules, judgeRule(r, rule))
	}
	return rules
}

// findReservedPeak returns PyTorch's peak reserved memory in a run without a limit, and how it was found. It prefers a
// real run to a simulation, and a simulation to a fitted curve.
func findReservedPeak(in *query, f finding) (proto.Bytes, string) {
	for _, r := range in.here {
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && in.sameSettings(r) {
			return *run.Meters.PeakReserved, "recorded reserved peak"
		}
	}
	if f.peak > 0 {
		return in.peakOnCard(f.peak, f.Boundary), f.peakBasis
	}
	for _, r := range in.here {
		if in.sameSettings(r) && r.Prediction != nil && r.Prediction.PeakReserved > 0 {
			return in.peakOnCard(r.Prediction.PeakReserved, f.Boundary), "predicted reserved peak"
		}
	}
	for _, c := range in.scope.formulas {
		if model, err := c.curve(); err == nil && c.Target == string(fit.Reserved) {
			peak := proto.Bytes(model.Predict(in.q.SeqLen, in.q.Batch).Value)
			return in.peakOnCard(peak, f.Boundary), "fitted reserved peak"
		}
	}
	return 0, ""
}

// weights returns the memory of the model's parameters and buffers, from the newest recording or from a fitted formula.
// It is 0 if unknown.
func (in *query) weights() proto.Bytes {
	if in.scope.weights > 0 {
		return in.scope.weights
	}
	for _, c := range in.scope.formulas {
		for _, t := range c.Terms {
			if t.Name == "weights" && t.Value > 0 {
				return proto.Bytes(t.Value)
			}
		}
	}
	return 0
}
