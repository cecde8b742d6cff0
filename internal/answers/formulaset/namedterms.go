package formulaset

import (
	"math"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// This file writes a fit of one phase as a peak's formula, whose terms have names instead of powers.

// worstUsefulError is the error of a fit beyond which its terms no longer explain a job's memory. The peak then
// usually lies in another operation at some sizes, so that no single sum describes it.
const worstUsefulError = 0.02

// namedTerm is a term that grows with the input, and that has a name.
type namedTerm struct {
	name, unit              string
	batchPower, lengthPower int
}

var namedTerms = []namedTerm{
	{"BL", "bytes/(batch*seq_len)", 1, 1},
	{"BL2", "bytes/(batch*seq_len^2)", 1, 2},
	{"BL3", "bytes/(batch*seq_len^3)", 1, 3},
	{"CL", "bytes/seq_len", 0, 1},
	{"CL2", "bytes/seq_len^2", 0, 2},
}

// asPhaseTerm writes a formula's term with its powers.
func asPhaseTerm(term proto.Term) proto.PhaseTerm {
	for _, named := range namedTerms {
		if named.name == term.Name {
			return proto.PhaseTerm{Bytes: term.Value, BatchPower: named.batchPower, LengthPower: named.lengthPower}
		}
	}
	return proto.PhaseTerm{Bytes: term.Value}
}

// nameTerm writes a fit's term with its name. One that has none is named by its variable, like B*floor(L/16).
func nameTerm(term proto.PhaseTerm) proto.Term {
	for _, named := range namedTerms {
		if named.batchPower == term.BatchPower && named.lengthPower == term.LengthPower && term.LengthStep <= 1 {
			return newTerm(named.name, named.unit, term.Bytes)
		}
	}
	variable := strings.TrimPrefix(describeVariable(term), "*")
	per := strings.NewReplacer("B", "batch", "L", "seq_len").Replace(variable)
	return newTerm(variable, "bytes/("+per+")", term.Bytes)
}

func newTerm(name, unit string, value float64) proto.Term {
	return proto.Term{Name: name, Unit: unit, Value: value, Lo: value, Hi: value}
}

// listActivations returns the terms of a fit's only phase that grow with the input.
func listActivations(fit proto.Fit) []proto.Term {
	activations := []proto.Term{}
	lengths := fit.Domain.SeqLen
	for _, term := range fit.Phases[0].Terms {
		if term.IsConstant() || term.Bytes == 0 {
			continue
		}
		if lengths[0] == lengths[1] && term.LengthPower == 0 { // at one length, B is a multiple of B*L
			term.Bytes /= float64(lengths[0])
			term.LengthPower = 1
		}
		activations = append(activations, nameTerm(term))
	}
	return activations
}

// listFixedTerms returns the constant of a fit's only phase. Unless the weights were measured, it is all called so.
func listFixedTerms(fit proto.Fit) []proto.Term {
	fixed := fit.Phases[0].Fixed()
	weights := findSharedWeights(fit)
	if weights <= 0 {
		return []proto.Term{newTerm("weights", "bytes", float64(fixed))}
	}
	return []proto.Term{
		newTerm("weights", "bytes", float64(weights)),
		newTerm("workspaces", "bytes", float64(fixed-weights)),
	}
}

// boundError returns the most by which a fit can miss the allocated peak, which is what such a formula states. That is
// more than its own error, because it leaves out the rounding of blocks.
func boundError(fit proto.Fit, peak proto.Coefficients) float64 {
	const mostLengths, mostBatches = 32, 4 // both sums are smooth
	distance := 0.0
	for _, length := range spreadOver(fit.Domain.SeqLen, mostLengths) {
		for _, batch := range spreadOver(fit.Domain.Batch, mostBatches) {
			fitted, _ := fit.Peak(length, batch)
			allocated := float64(max(1, peak.Bytes(length, batch)))
			distance = max(distance, math.Abs(math.Ceil(fitted)/allocated-1))
		}
	}
	return distance + peak.ResidualMaxRel + distance*peak.ResidualMaxRel
}

// WithTermsOfFit returns the set for a table or a screen. An allocated peak whose fit has one phase gets that fit's
// terms, so that nobody sees two sets of coefficients for the same activations.
func (s Set) WithTermsOfFit() Set {
	return lists.Map(s, func(c proto.Coefficients) proto.Coefficients {
		if c.Target != targetAllocated {
			return c
		}
		fit := readPeakModel(c).Fit
		if fit == nil || !isSound(*fit) || len(fit.Phases) > 1 {
			return c
		}
		c.ResidualMaxRel = boundError(*fit, c)
		c.Terms = append(listFixedTerms(*fit), listActivations(*fit)...)
		c.Domain = fit.Domain
		return c
	})
}
