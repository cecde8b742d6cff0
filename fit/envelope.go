package fit

import "math"

// FixedTerm is the name of an envelope's constant.
const FixedTerm = "fixed"

// envelopeRounds is how often the weights are adjusted. More rounds lower the largest excess by less than 0.1 %.
const envelopeRounds = 40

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
	a, weighted := make([][]float64, n), make([][]float64, n)
	weights, roots := make([]float64, n), make([]float64, n)
	for i, b := range bounds {
		a[i], weighted[i], weights[i] = row(names, b.SeqLen, b.Batch), make([]float64, len(names)), 1
		for j := range names {
			a[i][j] /= float64(b.Bytes)
		}
	}
	var best []float64
	excess = math.Inf(1)
	for range envelopeRounds {
		for i := range a {
			roots[i] = math.Sqrt(weights[i])
			for j := range names {
				weighted[i][j] = roots[i] * a[i][j]
			}
		}
		x := nnls(weighted, roots)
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
