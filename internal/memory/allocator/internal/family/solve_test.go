package family

import (
	"math/big"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawGrid returns five lengths at each of two batch sizes, which tell all monomials of a cubic basis apart.
func drawGrid(t *rapid.T) (cells []cell) {
	lengths := rapid.SliceOfNDistinct(rapid.IntRange(1, 100_000), 5, 5, rapid.ID).Draw(t, "lengths")
	for _, batch := range rapid.SliceOfNDistinct(rapid.IntRange(1, 4096), 2, 2, rapid.ID).Draw(t, "batches") {
		for _, length := range lengths {
			cells = append(cells, cell{seqLen: length, batch: batch})
		}
	}
	return rapid.Permutation(cells).Draw(t, "order")
}

func TestSolveFindsThePolynomialOfItsValuesAndNoOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cells := drawGrid(t)
		monomials := rapid.SliceOfNDistinct(rapid.SampledFrom(basis(3, true)), 1, 8, rapid.ID).Draw(t, "monomials")

		var want []term
		for _, m := range monomials {
			numerator := rapid.Int64Range(-1<<20, 1<<20).Draw(t, "numerator")
			if numerator != 0 {
				want = append(want, term{m, big.NewRat(numerator, rapid.Int64Range(1, 64).Draw(t, "denominator"))})
			}
		}

		y := make([]*big.Rat, len(cells))
		for i, c := range cells {
			y[i] = new(big.Rat)
			for _, part := range want {
				y[i].Add(y[i], new(big.Rat).Mul(part.coef, part.at(c.seqLen, c.batch)))
			}
		}

		isSame := func(a, b term) bool { return a.monomial == b.monomial && a.coef.Cmp(b.coef) == 0 }
		if got := solve(monomials, cells, y); !slices.EqualFunc(got, want, isSame) {
			t.Fatalf("got %v, want %v", got, want)
		}

		// Only the exact test can see an error that is a multiple of the prime.
		wrong := rapid.SampledFrom(y).Draw(t, "wrong value")
		wrong.Add(wrong, big.NewRat(rapid.SampledFrom([]int64{1, prime}).Draw(t, "error"), 1))
		if got := solve(monomials, cells, y); got != nil {
			t.Fatalf("a wrong value gives %v", got)
		}
	})
}

func TestSolveRefusesMonomialsThatTheCellsDoNotTellApart(t *testing.T) {
	cells := []cell{{seqLen: 1, batch: 2}, {seqLen: 2, batch: 2}, {seqLen: 3, batch: 2}}
	y := []*big.Rat{big.NewRat(2, 1), big.NewRat(4, 1), big.NewRat(6, 1)}

	if got := solve([]monomial{{l: 1}, {l: 1, b: 1}}, cells, y); got != nil {
		t.Errorf("one batch size gives %v", got)
	}
}
