package fit

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// At the solution the error changes along no column.
func TestLeastSquaresLeavesNoGradient(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		rows, cols := 2+rng.IntN(10), 1+rng.IntN(6)
		a, b := make([][]float64, rows), make([]float64, rows)
		for i := range a {
			a[i] = make([]float64, cols)
			for j := range a[i] {
				a[i][j] = rng.NormFloat64() * math.Pow(10, float64(j))
			}
			b[i] = rng.NormFloat64()
		}
		s, ok := leastSquares(a, b)
		if ok != (cols <= rows) || ok && s.positive != (slices.Min(s.values) > 0) {
			t.Fatalf("seed %d: %d rows and %d columns give %+v, %t", seed, rows, cols, s, ok)
		}
		for j := 0; ok && j < cols; j++ {
			w, size := 0.0, 0.0
			for i := range a {
				w += a[i][j] * (b[i] - dot(a[i], s.values))
				size = math.Hypot(size, a[i][j])
			}
			if math.Abs(w/size) > 1e-9 {
				t.Fatalf("seed %d: gradient %g at x[%d] = %g", seed, w/size, j, s.values[j])
			}
		}
	}
}

func TestLeastSquares(t *testing.T) {
	line := [][]float64{{1, 0}, {1, 1}, {1, 2}}
	for _, c := range []struct {
		name     string
		a        [][]float64
		b        []float64
		want     []float64 // nil for no solution
		positive bool
	}{
		{"exact", line, []float64{1, 3, 5}, []float64{1, 2}, true},
		{"a negative slope", line, []float64{3, 2, 1}, []float64{3, -1}, false},
		{"a slope that is a rounding error", line, []float64{1, 1 + 1e-14, 1 + 2e-14}, []float64{1, 0}, false},
		{"a column of zeros", [][]float64{{0, 1}, {0, 2}}, []float64{2, 4}, nil, false},
		{"more columns than rows", [][]float64{{1, 2, 3}}, []float64{6}, nil, false},
		{"one column twice", [][]float64{{1, 1}, {2, 2}, {3, 3}}, []float64{2, 4, 6}, nil, false},
	} {
		s, ok := leastSquares(c.a, c.b)
		near := func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }
		if ok != (c.want != nil) || ok && (s.positive != c.positive || !slices.EqualFunc(s.values, c.want, near)) {
			t.Errorf("%s: got %+v, %t; want %v, positive %t", c.name, s, ok, c.want, c.positive)
		}
	}
}
