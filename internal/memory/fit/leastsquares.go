package fit

import (
	"cmp"
	"math"
	"slices"

	"gonum.org/v1/gonum/mat"
)

// maxCond is the condition number (of columns scaled to length 1) above which
// columns count as dependent: the data cannot tell their terms apart.
const maxCond = 1e8

// solution is the x that minimizes |Ax - b|, with its unscaled covariance (A'A)^-1.
type solution struct {
	values []float64
	cov    [][]float64
	// positive is whether every value is above 0 by more than a rounding error.
	positive bool
}

// leastSquares solves by QR of the scaled columns: A'A itself would square the condition
// number. a holds rows. ok is false if the columns are dependent or more than the rows.
func leastSquares(a [][]float64, b []float64) (s solution, ok bool) {
	n := len(a[0])
	s = solution{values: make([]float64, n), cov: make([][]float64, n), positive: true}
	if n == 0 || n > len(a) {
		return s, n == 0
	}
	scaled, norms := denseOf(a), make([]float64, n)
	for _, row := range a {
		for j, v := range row {
			norms[j] = math.Hypot(norms[j], v)
		}
	}
	scaled.Apply(func(_, j int, v float64) float64 { return v / cmp.Or(norms[j], 1) }, scaled)
	var qr mat.QR
	var x mat.VecDense
	var r, inverse mat.Dense
	qr.Factorize(scaled)
	qr.RTo(&r)
	if !(qr.Cond() < maxCond) || qr.SolveVecTo(&x, false, mat.NewVecDense(len(b), b)) != nil || inverse.Inverse(r.Slice(0, n, 0, n)) != nil {
		return s, false
	}
	for i := range n {
		own := inverse.RawRowView(i)
		s.values[i], s.cov[i] = x.AtVec(i)/norms[i], make([]float64, n)
		for j := range n {
			s.cov[i][j] = dot(own, inverse.RawRowView(j)) / norms[i] / norms[j]
		}
		// The quotient is how steeply the error falls along this column, once the others are fitted.
		s.positive = s.positive && x.AtVec(i)/dot(own, own) > 1e-12*math.Sqrt(dot(b, b))
	}
	return s, true
}

func denseOf(rows [][]float64) *mat.Dense {
	return mat.NewDense(len(rows), len(rows[0]), slices.Concat(rows...))
}

func dot(a, b []float64) float64 {
	s := 0.0
	for i := range a {
		s += a[i] * b[i]
	}
	return s
}
