package formulaset

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// worstUsefulError is the error of a fit beyond which its terms no longer explain a job's memory. The peak then
// usually lies in another operation at some sizes, so that no single sum describes it.
const worstUsefulError = 0.02

// mostOverheadError is the share by which a split's fixed overhead may be uncertain.
const mostOverheadError = 0.05

const targetAllocated = "allocated"

// WithSplit returns the set with the split of its memory beside each cap and reserve, or a note on why not. A set
// that was merged from several drivers has no peaks of its own, and takes the largest of its family.
func (s Set) WithSplit(family []Set) Set {
	if !slices.ContainsFunc(s, proto.Coefficients.IsLimit) {
		return s
	}
	peaks := s.Target(targetAllocated)
	if len(peaks) == 0 {
		peaks = findRelatedPeaks(s[0].Group, family)
	}
	if len(peaks) == 0 {
		return s
	}
	context := s.Breakdown().Context
	if context == 0 {
		return s
	}
	peak := slices.MaxFunc(peaks, compareAtLargestSize)
	split := splitPeak(peak, context)
	doubt := findDoubt(peak)
	s = slices.Clone(s)
	for i := range s {
		switch {
		case !s[i].IsLimit():
		case doubt != "":
			s[i].Notes = append(slices.Clip(s[i].Notes), noSplitNote+doubt)
		default:
			s[i].Split = split
		}
	}
	return s
}

// findDoubt says why a split cannot be relied on, or returns "".
func findDoubt(peak proto.Coefficients) string {
	if peak.ResidualMaxRel > worstUsefulError {
		return "no single sum fits the peaks of all sizes"
	}
	if readPeakModel(peak).UncertainOverhead {
		return "the swept sizes cannot tell them apart"
	}
	return ""
}

// Doubts are stored in the Model of a fit of allocated peaks. They are decided once, so a stored revision keeps the
// split that it was served with. Releases up to 0.9.0 store none.
type Doubts struct {
	// UncertainOverhead says that the swept sizes cannot tell the fixed memory from the activations.
	UncertainOverhead bool `json:"uncertain_overhead,omitempty"`
}

// FindDoubts judges a new fit of allocated peaks. modelled is the fixed memory that a memory model shows at some sizes,
// if any. Where the fit agrees with that closely, it does not matter that other constants would fit the peaks too.
// weights are those that the runs reported, or 0.
func FindDoubts(peak proto.Coefficients, context, weights proto.Bytes, modelled []proto.Bytes) Doubts {
	split := splitPeak(peak, context)
	whole := split.Overhead
	if !split.WeightsMeasured {
		whole += max(0, split.Weights-weights)
	}
	differs := func(fixed proto.Bytes) bool {
		return math.Abs(float64(fixed-peak.Bytes(0, 0))) > mostOverheadError/2*float64(whole)
	}
	if len(modelled) > 0 && !slices.ContainsFunc(modelled, differs) {
		return Doubts{}
	}
	isUncertain := func(term proto.Term) bool {
		uncertainty := max(term.Hi-term.Value, term.Value-term.Lo)
		leastOverhead := float64(whole) - (term.Value - term.Lo) // the error is a share of the true amount
		return Symbol(term.Name) == "" && uncertainty > mostOverheadError*leastOverhead
	}
	return Doubts{UncertainOverhead: slices.ContainsFunc(peak.Terms, isUncertain)}
}

// findRelatedPeaks returns the allocated peaks of a family that are for a merged group's job and one of its drivers.
func findRelatedPeaks(merged proto.Group, family []Set) (peaks []proto.Coefficients) {
	drivers := strings.Split(merged.Driver, ",")
	for _, set := range family {
		for _, peak := range set.Target(targetAllocated) {
			if peak.Group.Workload.Equal(merged.Workload) && slices.Contains(drivers, peak.Group.Driver) {
				peaks = append(peaks, peak)
			}
		}
	}
	return peaks
}

func compareAtLargestSize(a, b proto.Coefficients) int {
	length := max(a.Domain.SeqLen[1], b.Domain.SeqLen[1])
	batch := max(a.Domain.Batch[1], b.Domain.Batch[1])
	return cmp.Compare(a.Bytes(length, batch), b.Bytes(length, batch))
}

// splitPeak sorts the terms of an allocated peak.
func splitPeak(peak proto.Coefficients, context proto.Bytes) *proto.Split {
	split := &proto.Split{
		Weights:         peak.Bytes(0, 0),
		WeightsMeasured: hasMeasuredWeights(peak),
		Context:         context,
		Activations:     []proto.Term{},
		ResidualMaxRel:  peak.ResidualMaxRel,
		Domain:          peak.Domain,
	}
	if split.WeightsMeasured {
		split.Weights = proto.Bytes(math.Ceil(termValue(peak, "weights")))
		split.Workspaces = peak.Bytes(0, 0) - split.Weights
	}
	split.Overhead = split.Context + split.Workspaces
	for _, term := range peak.Terms {
		if Symbol(term.Name) != "" && term.Value != 0 {
			split.Activations = append(split.Activations, term)
		}
	}
	return split
}

// peakModel is what a split needs of a fit's Model.
type peakModel struct {
	Doubts
	Components []struct {
		Fixed []proto.Term `json:"fixed"`
	} `json:"components"`
}

// readPeakModel returns the zero value if the Model cannot be read.
func readPeakModel(peak proto.Coefficients) (model peakModel) {
	if json.Unmarshal(peak.Model, &model) != nil {
		return peakModel{}
	}
	return model
}

// hasMeasuredWeights reports whether a fit was given the weights. Otherwise its term of that name is a free constant.
func hasMeasuredWeights(peak proto.Coefficients) bool {
	for _, component := range readPeakModel(peak).Components {
		if slices.ContainsFunc(component.Fixed, func(t proto.Term) bool { return t.Name == "weights" }) {
			return true
		}
	}
	return false
}

// DescribeFit returns the split as a sum with its worst error, or "" if there is none. Its factors are in MiB.
func (b Breakdown) DescribeFit() string {
	if len(b.Rows) == 0 || b.Rows[0].Split == nil {
		return ""
	}
	split := b.Rows[0].Split
	weights := split.Weights.RoundUp(proto.MiB).InMiB()
	overhead := split.Overhead.RoundUp(proto.MiB).InMiB()
	text := fmt.Sprintf("%s weights + %s fixed overhead", weights, overhead)
	if !split.WeightsMeasured {
		text = fmt.Sprintf("%s weights and other fixed memory + %s CUDA context", weights, overhead)
	}
	if len(split.Activations) > 0 {
		text += " + activations " + describeGrowth(split.Activations)
	}
	return fmt.Sprintf("%s (worst error %.2f %%%s)", text, 100*split.ResidualMaxRel, b.describeNarrower(split.Domain))
}

// describeNarrower names the domain of a fit if some row reaches beyond it.
func (b Breakdown) describeNarrower(fitted proto.Domain) string {
	for _, row := range b.Rows {
		if Area(overlap(row.Domain, fitted)) < Area(row.Domain) {
			return " at " + describeDomain(fitted)
		}
	}
	return ""
}
