package quota

import (
	"fmt"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// The rules of thumb that schedulers are told to use. Where their authors write
// GB, 1024^3 bytes are meant, since that is what they divide by.
const (
	ruleReserved = "reserved x 1.1"
	ruleWeights  = "weights + L/256 x 8 + 8"
)

// compareRulesOfThumb returns what the rules of thumb would have asked for, in place of the quota.
// A rule whose input nobody measured is left out, with a note.
func compareRulesOfThumb(in *query, f finding, r Recommendation) (rules []Rule, notes []string) {
	rules = []Rule{}
	if peak, basis := findReservedPeak(in, f); peak > 0 {
		// 11/10, rounded up: no float decides a byte.
		rules = append(rules, r.rule(ruleReserved, peak+(peak+9)/10, fmt.Sprintf("%s %s", basis, peak)))
	} else {
		notes = append(notes, fmt.Sprintf("the rule of thumb %q cannot be compared: the peak of reserved memory is not known", ruleReserved))
	}
	if weights := in.weights(); weights > 0 {
		asks := weights + (proto.Bytes(r.SeqLen)*8*proto.GiB+255)/256 + 8*proto.GiB
		rules = append(rules, r.rule(ruleWeights, asks, fmt.Sprintf("weights %s; in GiB, L is the length; ignores batch size", weights)))
	} else {
		notes = append(notes, fmt.Sprintf("the rule of thumb %q cannot be compared: the size of the weights was not measured", ruleWeights))
	}
	return rules, notes
}

func (r Recommendation) rule(name string, asks proto.Bytes, basis string) Rule {
	return Rule{Rule: name, Asks: asks, Basis: basis, Waste: asks - r.Quota, Verdict: r.verdict(asks)}
}

// verdict is what the answer's evidence says of another quota.
func (r Recommendation) verdict(quota proto.Bytes) Verdict {
	bound := r.Basis == BasisCoefficients || r.Basis == BasisNeighbour
	switch {
	case quota >= r.Survive+r.Margin && !r.Extrapolated && r.BandsKnown:
		return Passes
	case quota < r.Survive-r.Margin && !bound && r.BandsKnown && len(r.FailBands) == 0:
		return Fails
	}
	return NotAssured
}

// findReservedPeak is the reserved peak without a quota: measured in this very cell's
// settings, else what replay or the fit expects.
func findReservedPeak(in *query, f finding) (proto.Bytes, string) {
	for _, r := range in.here {
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && in.sameSettings(r) {
			return *run.Meters.PeakReserved, "recorded reserved peak"
		}
	}
	if f.peak > 0 {
		return f.peak, f.peakBasis
	}
	for _, r := range in.here {
		if in.sameSettings(r) && r.Prediction != nil && r.Prediction.PeakReserved > 0 {
			return r.Prediction.PeakReserved, "predicted reserved peak"
		}
	}
	for _, set := range in.scope.sets {
		for i, c := range set.Models {
			if model, err := set.decoded[i](); err == nil && c.Target == string(fit.Reserved) {
				return proto.Bytes(model.Predict(in.q.SeqLen, in.q.Batch).Value), "fitted reserved peak"
			}
		}
	}
	return 0, ""
}

// weights are what parameters and buffers hold, as the newest recording says or
// a fit's term.
func (in *query) weights() proto.Bytes {
	if run := in.scope.cells.summary().weights; run != nil && *run.Meters.Weights > 0 {
		return *run.Meters.Weights
	}
	for _, set := range in.scope.sets {
		for _, c := range set.Models {
			for _, t := range c.Terms {
				if t.Name == "weights" && t.Value > 0 {
					return proto.Bytes(t.Value)
				}
			}
		}
	}
	return 0
}
