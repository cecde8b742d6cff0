package formulaset

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const targetAllocated = "allocated"

// StoredFit is part of the Model of a group's allocated peak, which older builds store without reading it. It is
// decided once, so a stored revision keeps the fit and the split that it was served with.
type StoredFit struct {
	// Fit has no context. Releases up to 0.10.0 store none.
	Fit *proto.Fit `json:"fit,omitempty"`
	// HasNoSplit says that the peak's single sum would misstate the fixed overhead.
	HasNoSplit bool `json:"uncertain_overhead,omitempty"`
}

// WithFit returns the set with the fit of its memory beside each cap and reserve, and with the split where one sum
// holds. A set that was merged from several drivers has no peaks of its own, and takes the largest of its family.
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
	fit, split := readFit(peak, s.Breakdown().Context)
	s = slices.Clone(s)
	for i := range s {
		if s[i].IsLimit() {
			s[i].Fit = fit
			s[i].Split = split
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

// readFit returns the fit that was stored with an allocated peak. If there is none, the peak's sum is the only phase.
// The split is for clients that know only one sum, and is nil unless that holds.
func readFit(peak proto.Coefficients, context proto.Bytes) (*proto.Fit, *proto.Split) {
	stored := readPeakModel(peak).StoredFit
	split := splitPeak(peak, context)
	isClose := peak.ResidualMaxRel <= worstUsefulError
	fit := stored.Fit
	if fit == nil || !isSound(*fit) {
		fit = convertSplit(*split)
		if stored.HasNoSplit && isClose {
			fit.AddSize = ChooseSizeToAdd(peak.Domain)
		}
	}
	fit.Context = context
	if stored.HasNoSplit || !isClose || context == 0 {
		return fit, nil
	}
	return fit, split
}

// convertSplit returns a split as a fit of one phase.
func convertSplit(split proto.Split) *proto.Fit {
	constant := proto.PhaseTerm{Bytes: float64(split.Weights + split.Workspaces)}
	terms := append([]proto.PhaseTerm{constant}, lists.Map(split.Activations, asPhaseTerm)...)
	fit := &proto.Fit{
		Context:  split.Context,
		MaxError: split.ResidualMaxRel,
		Domain:   split.Domain,
		Phases:   []proto.Phase{{Terms: terms}},
	}
	if split.WeightsMeasured {
		fit.Weights = split.Weights
	}
	return fit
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

// asPhaseTerm writes a formula's term with its powers.
func asPhaseTerm(term proto.Term) proto.PhaseTerm {
	powers := map[string][2]int{"BL": {1, 1}, "BL2": {1, 2}, "BL3": {1, 3}, "CL": {0, 1}, "CL2": {0, 2}}[term.Name]
	return proto.PhaseTerm{Bytes: term.Value, BatchPower: powers[0], LengthPower: powers[1]}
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
