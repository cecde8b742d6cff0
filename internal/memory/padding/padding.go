// Package padding allows for models that pad their input to a few fixed lengths, as Chai-1 and AlphaFold 3 do.
// Their memory grows in steps, so a curve through their runs is too low between two measured lengths.
// A run at the next measured length is padded at least as far, which makes it an upper bound.
package padding

import (
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// clearGrowth is a growth, as a share of the peak, that is more than a curve usually misses its runs by.
	clearGrowth = 0.01
	// flatShare is the part of the curve's growth below which two runs count as equal.
	flatShare = 0.25
)

// IsPossible reports whether runs may be of a model that pads. ESMFold is known not to.
func IsPossible(workload proto.Workload) bool {
	return workload.Name != "esmfold"
}

// IsLikely reports whether the runs show a step: two lengths with the same peak, where the curve clearly grows.
// False does not rule padding out, since runs at one length of each step lie on a smooth curve.
func IsLikely(m fit.Model) bool {
	curve := lists.Map(m.Measured, func(run fit.Measured) float64 { return curveAt(m, run) })
	for i, short := range m.Measured {
		for j, long := range m.Measured {
			if short.Batch == long.Batch && short.SeqLen < long.SeqLen && isFlat(short, long, curve[j]-curve[i]) {
				return true
			}
		}
	}
	return false
}

// isFlat reports whether two runs took the same, although the curve grows by the expected amount between them.
func isFlat(short, long fit.Measured, expected float64) bool {
	measured := float64(long.Hi - short.Lo) // the most that rounding allows
	return expected > clearGrowth*float64(long.Hi) && measured < flatShare*expected
}

// curveAt adds up the terms. Model.Predict would pull the sum towards the measured peaks.
func curveAt(m fit.Model, run fit.Measured) float64 {
	sum := 0.0
	for _, term := range m.Terms {
		sum += term.Value * fit.Variable(term.Name, run.SeqLen, run.Batch)
	}
	return sum
}

// NextLength returns the shortest measured length above seqLen.
// It returns false if seqLen was measured itself, or if nothing longer was.
func NextLength(m fit.Model, seqLen int) (int, bool) {
	next := m.Domain.SeqLen[1] // all that is known of a model that lists no runs
	for _, run := range m.Measured {
		if run.SeqLen >= seqLen {
			next = min(next, run.SeqLen)
		}
	}
	return next, next > seqLen && seqLen != m.Domain.SeqLen[0]
}
