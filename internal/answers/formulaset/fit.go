package formulaset

import (
	"cmp"
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const targetAllocated = "allocated"

// StoredFit is part of the Model of a group's allocated peak, which older builds store without reading it. It is
// decided once, so a stored revision keeps the fit that it was served with.
type StoredFit struct {
	// Fit has no context. Releases up to 0.10.0 store none.
	Fit *proto.Fit `json:"fit,omitempty"`
	// Sides are closer fits for the sizes on each side of the job's jumps, if Fit cannot follow those.
	Sides []proto.Fit `json:"sides,omitempty"`
	// HasNoSplit says that the peak's single sum would misstate the fixed overhead. Where there is a Fit, only
	// coordinators up to release 0.11.0 read it, which make their split from that sum.
	HasNoSplit bool `json:"uncertain_overhead,omitempty"`
}

// WithFit returns the set with the fit of its memory beside each cap and reserve. A set that was merged from
// several drivers has no peaks of its own, and takes the largest of its family.
func (s Set) WithFit(family []Set) Set {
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
	peak := slices.MaxFunc(peaks, compareAtLargestSize)
	fit := readFit(peak)
	fit.Context = s.Breakdown().Context
	s = slices.Clone(s)
	for i := range s {
		if s[i].IsLimit() {
			s[i].Fit = fit
		}
	}
	return s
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

// readFit returns the fit that was stored with an allocated peak. If there is none, as for an import or a revision of
// release 0.10.0, the peak's sum is the only phase.
func readFit(peak proto.Coefficients) *proto.Fit {
	model := readPeakModel(peak)
	if model.Fit != nil && isSound(*model.Fit) {
		return model.Fit
	}
	terms := []proto.PhaseTerm{{Bytes: float64(peak.Bytes(0, 0))}}
	for _, term := range lists.Map(peak.Terms, asPhaseTerm) {
		if !term.IsConstant() && term.Bytes != 0 {
			terms = append(terms, term)
		}
	}
	fit := &proto.Fit{MaxError: peak.ResidualMaxRel, Domain: peak.Domain, Phases: []proto.Phase{{Terms: terms}}}
	if model.hasMeasuredWeights() {
		fit.Weights = proto.Bytes(math.Ceil(termValue(peak, "weights")))
	}
	if model.HasNoSplit && fit.MaxError <= worstUsefulError {
		fit.AddSize = ChooseSizeToAdd(peak.Domain)
	}
	return fit
}

// findSides returns those that were stored with a fit, if the set has its allocated peak.
func (s Set) findSides(fit *proto.Fit) []proto.Fit {
	for _, peak := range s.Target(targetAllocated) {
		stored := readPeakModel(peak)
		isSame := fit != nil && stored.Fit != nil && reflect.DeepEqual(stored.Fit.Phases, fit.Phases)
		if isSame && !slices.ContainsFunc(stored.Sides, func(side proto.Fit) bool { return !isSound(side) }) {
			return stored.Sides
		}
	}
	return nil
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
func (m peakModel) hasMeasuredWeights() bool {
	for _, component := range m.Components {
		if slices.ContainsFunc(component.Fixed, func(t proto.Term) bool { return t.Name == "weights" }) {
			return true
		}
	}
	return false
}

// isSound reports whether a fit can be evaluated. An imported one may hold anything.
func isSound(fit proto.Fit) bool {
	const mostPower = 8
	isBadTerm := func(t proto.PhaseTerm) bool {
		return min(t.BatchPower, t.LengthPower, t.LengthStep) < 0 || max(t.BatchPower, t.LengthPower) > mostPower
	}
	isBadPhase := func(p proto.Phase) bool { return len(p.Terms) == 0 || slices.ContainsFunc(p.Terms, isBadTerm) }
	hasSizes := min(fit.Domain.SeqLen[0], fit.Domain.Batch[0]) > 0 && Area(fit.Domain) > 0
	return hasSizes && len(fit.Phases) > 0 && !slices.ContainsFunc(fit.Phases, isBadPhase)
}

// ChooseSizeToAdd returns the size that helps most to tell overhead from activations. That is a smaller one if
// possible, which also fits the card. A sweep of one length gets another batch size, since its job may need that
// length.
func ChooseSizeToAdd(swept proto.Domain) *proto.InputSize {
	extend := func(r proto.Range) int {
		if r[0] > 1 {
			return r[0] / 2
		}
		return 2 * r[1]
	}
	if swept.SeqLen[0] == swept.SeqLen[1] && swept.Batch[0] < swept.Batch[1] {
		return &proto.InputSize{SeqLen: swept.SeqLen[0], Batch: extend(swept.Batch)}
	}
	return &proto.InputSize{SeqLen: extend(swept.SeqLen), Batch: swept.Batch[0]}
}

// ChooseLargerSize is ChooseSizeToAdd for a job whose smaller sizes would show nothing new.
func ChooseLargerSize(swept proto.Domain) *proto.InputSize {
	if swept.SeqLen[0] == swept.SeqLen[1] {
		return &proto.InputSize{SeqLen: swept.SeqLen[0], Batch: 2 * swept.Batch[1]}
	}
	return &proto.InputSize{SeqLen: 2 * swept.SeqLen[1], Batch: swept.Batch[1]}
}
