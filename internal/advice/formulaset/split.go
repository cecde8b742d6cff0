package formulaset

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// worstUsefulError is the error of a fit beyond which its terms no longer explain a job's memory. The peak then
// usually lies in another operation at some sizes, so that no single sum describes it.
const worstUsefulError = 0.02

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

// peakModel is what answers need of an allocated peak's Model.
type peakModel struct {
	StoredFit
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
