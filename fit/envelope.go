package fit

import "math"

// FixedTerm is the name of an envelope's constant.
const FixedTerm = "fixed"

// envelopeRounds is how often the weights are adjusted. More rounds lower the largest excess by less than 0.1 %.
const envelopeRounds = 40

// envelopeTerms is how many terms an envelope has.
const envelopeTerms = 4

// Bound is an amount that an envelope must not fall below. All fields are at least 1.
type Bound struct {
	SeqLen, Batch int
	Bytes         int64
}

// Envelope returns terms (fixed, BL, BL2 and BL3, none negative) whose sum is at least every bound, and
// the largest relative excess over a bound. It keeps that excess small with Lawson's algorithm, which
// reweights least squares towards the smallest largest error, and then scales the result up. The
// scaling alone makes it safe, so it does not depend on convergence. There must be at least one bound.
func Envelope(bounds []Bound) (terms []Term, excess float64) {
	names := []string{FixedTerm, "BL", "BL2", "BL3"}
	n := len(bounds)
	a, weights := make([][]float64, n), make([]float64, n)
	for i, b := range bounds {
		a[i], weights[i] = row(names, b.SeqLen, b.Batch), 1
		for j := range names {
			a[i][j] /= float64(b.Bytes)
		}
	}
	var best []float64
	excess = math.Inf(1)
	for range envelopeRounds {
		x := solveWeighted(a, weights)
		lowest, highest, total := math.Inf(1), 0.0, 0.0
		for i := range a {
			ratio := dot(a[i], x)
			lowest, highest = min(lowest, ratio), max(highest, ratio)
			weights[i] *= math.Abs(ratio - 1)
			total += weights[i]
		}
		if best == nil || highest/lowest-1 < excess {
			best, excess = x, highest/lowest-1
			for j := range best {
				best[j] /= lowest
			}
		}
		if excess < relFloor || total == 0 {
			break
		}
		for i := range weights {
			weights[i] = max(weights[i]/total, relFloor) // a weight of 0 could never come back
		}
	}
	for j, name := range names {
		if best[j] > 0 || j == 0 {
			t := finish(Term{Name: name, Hi: best[j] * (1 + 1e-12)}) // Hi is rounded up
			t.Value, t.Lo = t.Hi, t.Hi
			terms = append(terms, t)
		}
	}
	return terms, excess
}

// normalEquations has the right-hand side in its last column.
type normalEquations [envelopeTerms][envelopeTerms + 1]float64

// solveWeighted returns the x >= 0 for which the rows of a times x are nearest to 1, in weighted least
// squares. It tries every subset of the terms, which for so few is much faster than nnls.
func solveWeighted(a [][]float64, weights []float64) []float64 {
	var eq normalEquations
	for i, r := range a {
		for j := range envelopeTerms {
			weighted := weights[i] * r[j]
			for k := j; k < envelopeTerms; k++ {
				eq[j][k] += weighted * r[k]
			}
			eq[j][envelopeTerms] += weighted
		}
	}
	var best [envelopeTerms]float64
	bestGain := 0.0
	for subset := 1; subset < 1<<envelopeTerms; subset++ {
		if x, gain := eq.solve(subset); gain > bestGain*(1+1e-13) { // a term must gain more than rounding errors
			best, bestGain = x, gain
		}
	}
	return best[:]
}

// solve eliminates within the upper triangle, for the terms whose bits are set. gain is how much the
// squared error falls, or 0 if the terms are dependent or one comes out negative.
func (eq normalEquations) solve(subset int) (x [envelopeTerms]float64, gain float64) {
	original := eq
	for j := range envelopeTerms {
		if subset>>j&1 == 0 {
			continue
		}
		if eq[j][j] <= 1e-11*original[j][j] {
			return x, 0
		}
		gain += eq[j][envelopeTerms] * eq[j][envelopeTerms] / eq[j][j]
		for below := j + 1; below < envelopeTerms; below++ {
			for k := below; k <= envelopeTerms; k++ {
				eq[below][k] -= eq[j][below] / eq[j][j] * eq[j][k]
			}
		}
	}
	for j := envelopeTerms - 1; j >= 0; j-- {
		if subset>>j&1 == 0 {
			continue
		}
		if x[j] = (eq[j][envelopeTerms] - dot(eq[j][:envelopeTerms], x[:])) / eq[j][j]; x[j] <= 0 {
			return x, 0
		}
	}
	return x, gain
}
